import { spawnSync } from 'node:child_process';
import * as assert from 'uvu/assert';
import { parse } from 'yaml';
import { bypassesEscaping } from '../../../../scripts/output-rule.ts';
import { yamlText } from '../../../../src/cli/compose/compose-text.ts';
import { historyText } from '../../../../src/cli/history/history-text.ts';
import { alertsText } from '../../../../src/cli/monitoring/alerts-command.ts';
import { findingsText } from '../../../../src/cli/nodes/doctor-command.ts';
import { statusText } from '../../../../src/cli/nodes/status-text.ts';
import { impactText } from '../../../../src/cli/nodes/upgrade-text.ts';
import { print, say, textTable } from '../../../../src/cli/terminal/output.ts';
import { logText } from '../../../../src/lib/logging/log-text.ts';
import { test } from '../../../support/uvu.ts';

const controls = ['\0', '\b', '\r', '\x1b', '\x7f', '\x85', '\x9b', '\u2028', '\u202e', '\u2066'];
const hostile = `a\\${controls.join('x')}\nforged`;
const controlsIn = (text: string) => controls.filter((control) => text.includes(control));

function printed(work: () => void): string {
  const { write } = process.stdout;
  let output = '';
  process.stdout.write = (text: string | Uint8Array) => {
    output += text;
    return true;
  };
  try {
    work();
  } finally {
    process.stdout.write = write;
  }
  return output;
}

test('control characters are printed as escapes, and other text as it is', () => {
  assert.is(
    printed(() => say('\x1b[2J\r\x9b\u202e é 👩‍👧\tאב\n\\')),
    '\\u001b[2J\\r\\u009b\\u202e é 👩‍👧\tאב\n\\\n',
  );
});

test('JSON and YAML have no control characters, and keep their value', () => {
  for (const text of [hostile, ...controls.map((control) => `a${control}b`)]) {
    const value = { [text]: [text, 1, true] };
    const [json, yaml] = [printed(() => print(value)), printed(() => say(yamlText(value)))];

    assert.equal(controlsIn(json + yaml), []);
    assert.equal([JSON.parse(json), parse(yaml)], [value, value]);
  }
});

test('a newline in a value forges no line of a table or a report', () => {
  const problems = (cause: string) => ({ items: [{ id: 'a', cause }], more: 0, unknown: [] }) as never;
  const views: Record<string, (text: string) => string> = {
    table: (text) => textTable([['NAME'], [text]]),
    status: (text) => statusText({ nodeName: 'a', problems: problems(text) }),
    alerts: (text) => alertsText({ by: 'a', receivers: [], alerts: [{ id: 'b', sinceMs: 0, cause: text, fix: text }] } as never),
    doctor: (text) => findingsText([{ state: 'problem', about: 'a', message: text, fix: text }]),
    upgrade: (text) => impactText({ name: 'a', release: '1.0.0', change: 'b', fix: 'c', objects: [text] } as never),
    history: (text) => historyText({ object: 'a', changes: [{ program: text, fields: [{ path: text, after: 1 }] }] } as never),
    log: (text) => logText(JSON.stringify({ level: 'warn', msg: text, name: text }), false),
  };

  for (const [name, view] of Object.entries(views)) {
    assert.is(view(hostile).split('\n').length, view('plain').split('\n').length, name);
    assert.equal(controlsIn(view(hostile)), [], name);
  }
});

test("errors are escaped too, also the argument parser's", () => {
  const word = '\x1b[2J\u202e';
  for (const args of [
    ['status', `--${word}`],
    ['status', '--config', word],
  ]) {
    const { stderr } = spawnSync(process.execPath, ['src/cli/main.ts', ...args], { encoding: 'utf8' });
    assert.match(stderr, '\\u001b[2J\\u202e');
    assert.equal(controlsIn(stderr), []);
  }
});

test('the check of the sources finds code that prints by itself', () => {
  const bypasses = [
    'process.stdout.write(name);',
    'say(name, process.stderr);',
    "import { stdin, stdout } from 'node:process';",
    'const { stderr } = process;',
    'console.log(name);',
  ];
  for (const text of bypasses) assert.ok(bypassesEscaping('src/cli/new-command.ts', text), text);
  assert.not.ok(bypassesEscaping('src/cli/new-command.ts', 'if (process.stdout.isTTY) stdout.write(name);'));
});

test.run();
