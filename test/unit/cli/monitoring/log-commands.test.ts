import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, openSync, writeFileSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { kontikiProgram } from '../../../../src/cli/program.ts';
import { errorMessage } from '../../../../src/lib/errors.ts';

const test = suite<{ folder: string }>('log command');

test.before.each(async (context) => {
  context.folder = await mkdtemp(join(tmpdir(), 'kontiki-logs-'));
  mkdirSync(`${context.folder}/data/run`, { recursive: true });
  writeFileSync(`${context.folder}/config.yaml`, `dataDir: ${context.folder}/data\n`);
});
test.after.each(({ folder }) => rm(folder, { recursive: true }));

/** What the command prints. */
async function logs(folder: string, ...options: string[]): Promise<string> {
  const { write } = process.stdout;
  let printed = '';
  process.stdout.write = (text: string | Uint8Array) => {
    printed += text;
    return true;
  };
  try {
    await kontikiProgram().parseAsync(['node', 'kontiki', 'logs', '--config', `${folder}/config.yaml`, ...options]);
    return printed;
  } finally {
    process.stdout.write = write;
  }
}

/** Runs `use` while something stands for a daemon with this log: only its arguments, its standard error and the folder that it has open count. */
async function withDaemon(folder: string, log: string, use: () => Promise<void>): Promise<void> {
  writeFileSync(`${folder}/log`, log);
  const daemon = spawn('sh', ['-c', 'echo on; read line', 'kontiki', 'up'], {
    stdio: ['pipe', 'pipe', openSync(`${folder}/log`, 'a'), openSync(`${folder}/data/run`, 'r')],
  });
  try {
    // Before that it may not have its arguments yet.
    await once(daemon.stdout!, 'data');
    writeFileSync(`${folder}/data/run/daemon.pid`, `${daemon.pid}`);
    await use();
  } finally {
    daemon.stdin?.end('\n');
  }
}

test('the log is read from wherever the daemon that runs writes it', ({ folder }) => {
  const entry = { level: 'info', time: '2026-12-20T10:11:12.345Z', room: 'node', msg: 'ready' };
  return withDaemon(folder, `first\n${JSON.stringify(entry)}\n`, async () => {
    assert.match(await logs(folder), /^first\n\S+ \S+ INFO {2}node: ready\n$/);
    assert.equal(JSON.parse(await logs(folder, '--tail', '1', '-o', 'json')), entry);
  });
});

test('a reader that has seen enough ends it without a complaint', ({ folder }) =>
  withDaemon(folder, 'line\n'.repeat(100_000), async () => {
    const script = '"$0" --disable-warning=ExperimentalWarning src/cli/main.ts logs --tail 100000 --config "$1" | head -n 1';
    const { stdout, stderr } = await promisify(execFile)('sh', ['-c', script, process.execPath, `${folder}/config.yaml`]);
    assert.equal([stdout, stderr], ['line\n', '']);
  }));

test('without a daemon it says who may have the log', async ({ folder }) => {
  const problem = await logs(folder).catch(errorMessage);
  assert.is(problem, 'no daemon is running on this host; the logs of an earlier run are wherever its output was redirected');
});

test.run();
