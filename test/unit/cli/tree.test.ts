/** The command tree: its help and its examples. */

import type { Command } from 'commander';
import * as assert from 'uvu/assert';
import { frequentGroups, programFor } from '../../../src/cli/frequent.ts';
import { kontikiProgram } from '../../../src/cli/program.ts';
import { isFrequent } from '../../../src/cli/program-words.ts';
import { isGroup } from '../../../src/cli/reference.ts';
import { commandAt, pathOf } from '../../../src/cli/tree/command.ts';
import { commandsByTopic } from '../../../src/cli/tree/help.ts';
import { test } from '../../support/uvu.ts';

const all = (command: Command): Command[] => [command, ...command.commands.flatMap(all)];
const shown = (command: Command) =>
  command
    .createHelp()
    .visibleCommands(command)
    .filter((one) => one.name() !== 'help');
const runnable = (command: Command): Command[] => (isGroup(command) ? shown(command).flatMap(runnable) : [command]);
const wordsOf = (line: string) =>
  (line.replace(/ > \S+$/, '').match(/"[^"]*"|\S+/g) ?? []).map((word) => word.replaceAll('"', ''));

interface Parsed {
  call?: { path: string; args: unknown[]; options: object };
  exitCode?: number;
  text: string;
}

/** Parses a command line, and stops before the action. */
function parse(line: string, program = kontikiProgram()): Parsed {
  const parsed: Parsed = { text: '' };
  const stop = new Error('stop');
  const write = (text: string) => {
    parsed.text += text;
  };
  for (const command of all(program)) {
    command.configureOutput({ writeOut: write, writeErr: write }).exitOverride(({ exitCode }) => {
      parsed.exitCode = exitCode;
      throw stop;
    });
  }
  program.hook('preAction', (_, command) => {
    const path = pathOf(command);
    parsed.call = { path, args: command.processedArgs, options: command.opts() };
    throw stop;
  });
  assert.throws(
    () => program.parse(wordsOf(line), { from: 'user' }),
    (error: unknown) => error === stop,
  );
  return parsed;
}

test('every visible command has a topic, a place and an example, and every example runs its command', () => {
  const program = kontikiProgram();
  for (const command of shown(program)) assert.ok(command.declared.topic, command.name());
  for (const [topic, commands] of commandsByTopic(program))
    assert.equal(
      commands.map(({ declared }) => declared.topic?.position),
      commands.map((_, index) => index + 1),
      topic,
    );

  for (const command of runnable(program)) {
    const path = pathOf(command);
    const { place, examples: lines } = command.declared;
    assert.ok(place, path);
    assert.ok(lines.length > 0, path);
    for (const line of lines) {
      const { call, text } = parse(line.replace(/^kontiki /, ''));
      assert.is(call?.path, path, `${line}: ${text}`);
    }
    assert.ok(parse(`${path} -h`).text.includes(`Examples:\n  ${lines[0]}\n`), path);
  }
});

test('a frequent command parses as in the whole program', async () => {
  for (const word of Object.keys(frequentGroups).filter(isFrequent)) {
    for (const example of runnable(commandAt(kontikiProgram(), [word])!).flatMap(({ declared }) => declared.examples)) {
      const line = example.replace(/^kontiki /, '');
      assert.equal(parse(line, await programFor(word)).call, parse(line).call, line);
    }
  }
});

test('an incomplete command line runs nothing and exits with 1', () => {
  const lines = ['upgrade', 'upgrade f', 'volume backup', 'volume backup data'];
  for (const line of [...lines, 'volume backup create', 'volume backup a b c', 'volume backup data f --class x']) {
    const { call, exitCode } = parse(line);
    assert.equal([call, exitCode], [undefined, 1], line);
  }
});

test('each command that restores something names the others', () => {
  const paths = ['restore', 'backup restore', 'volume backup restore', 'volume import', 'quorum recover'];
  for (const path of paths) {
    const description = commandAt(kontikiProgram(), path.split(' '))?.description() ?? '';
    for (const other of paths) assert.is(description.includes(`"${other}"`), other !== path, `${path}: ${other}`);
  }
});

test.run();
