/**
 * `npm run bench -- log-search [--mb N] [--rounds N]`: the CPU time of `kontiki logs --grep` over the logs of three nodes, beside
 * `grep -F` over the same files. The files replace the logs of finished pods, and are in the page cache.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { globSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { busyboxImage, writeImageArchive } from '../scripts/image-archive.ts';
import { rotatedNameOf } from '../src/agent/pod-facts/linux/log-rotation.ts';
import { pidOf } from '../src/local-cluster/state/state.ts';
import type { LogSearchResult } from '../src/machinery/pods/log-search.ts';
import type { Lab } from '../test/support/lab.ts';
import { copyBuilds, withCluster } from './builds.ts';
import { familyMs } from './process-usage.ts';

const { values } = parseArgs({ options: { mb: { type: 'string', default: '1000' }, rounds: { type: 'string', default: '5' } } });
const nodes = 3;
const fileBytes = 10_000_000;
const filesPerPod = Math.ceil((Number(values.mb) * 1e6) / fileBytes / nodes);
/** conmon splits a line wherever one of its reads ends. */
const readBytes = 8_192;
const words = ['timeout', 'connection refused', 'req-4f9a77', 'panic'];

/** Has each word once. */
function logText(startMs: number): string {
  const record = (atMs: number, tag: string, text: string) =>
    `${new Date(atMs).toISOString().replace('Z', '000000+00:00')} stdout ${tag} ${text}\n`;
  let text = record(startMs, 'F', `ERROR ${words.join(' ')}`);
  for (let index = 0, written = 0; text.length < fileBytes; index++) {
    const id = ((index * 2_654_435_761) % 2 ** 32).toString(36);
    const line = `INFO request handled method=${index % 5 ? 'GET' : 'POST'} path=/api/v1/items/${index} status=200 duration=${index % 97}ms id=${id}`;
    const left = readBytes - (written % readBytes);
    written += line.length + 1;
    if (left < line.length) text += record(startMs + index, 'P', line.slice(0, left));
    text += record(startMs + index, 'F', left < line.length ? line.slice(left) : line);
  }
  return text;
}

async function writeLogs(lab: Lab): Promise<string[]> {
  const archive = join(lab.dir, 'app.tar');
  writeImageArchive(archive, busyboxImage('app:1'));
  await lab.dev('image', 'import', archive);
  for (const { name } of lab.state.peers) {
    const overrides = JSON.stringify({ spec: { nodeName: name } });
    await lab.ok([
      'run',
      name,
      '--image=app:1',
      '--restart=Never',
      `--overrides=${overrides}`,
      '--command',
      '--',
      'sh',
      '-c',
      ':',
    ]);
  }
  await lab.ok(['wait', 'pods', '--all', '--for=jsonpath={.status.phase}=Succeeded', '--timeout=120s']);

  const logs = globSync(`${lab.dir}/peer-*/*/agent/logs/pods/default_*/*/0.log`);
  if (logs.length !== nodes) throw new Error(`found ${logs.length} logs`);
  return Array.from({ length: filesPerPod }, (_, index) => Date.now() - (filesPerPod - index) * 3_600_000).flatMap((startMs) => {
    const text = Buffer.from(logText(startMs));
    const files = logs.map((log) => rotatedNameOf(log, startMs));
    for (const file of files) writeFileSync(file, text);
    return files;
  });
}

/** Output, and CPU milliseconds. */
function timed(...command: string[]): [string, number] {
  const { stdout, stderr, status } = spawnSync('bash', ['-c', 'TIMEFORMAT="%U %S"; time "$@"', '-', ...command], {
    encoding: 'utf8',
  });
  if (status !== 0) throw new Error(stderr);
  const [user = 0, system = 0] = stderr.trim().split('\n').at(-1)!.split(' ').map(Number);
  return [stdout, (user + system) * 1_000];
}

const median = (all: number[]) => Math.round(all.toSorted((a, b) => a - b)[all.length >> 1]!);

const [build] = copyBuilds(undefined);
await withCluster(build!, nodes, async (lab) => {
  const files = await writeLogs(lab);
  execFileSync('sync', ['--file-system', lab.dir]);
  const nodesMs = () => lab.state.peers.reduce((sum, peer) => sum + familyMs(pidOf(peer)!), 0);
  const command = [join(build!.dir, 'kontiki'), 'logs', '--kubeconfig', lab.asAdministrator.KUBECONFIG, '-o', 'json'];

  console.log(`CPU time in ms for ${(files.length * fileBytes) / 1e6} MB\n`);
  console.log('| search | `grep -F` | the nodes | ratio | the command itself |\n|---|---|---|---|---|');
  const cases = [...words.map((word) => [word]), ['timeout', '--since', '2h'], ['timeout', '-i']];
  for (const [word = '', ...options] of cases) {
    const ms: Record<'grep' | 'nodes' | 'command', number[]> = { grep: [], nodes: [], command: [] };
    for (let round = 0; round < Number(values.rounds); round++) {
      ms.grep.push(timed('grep', '-F', ...options.filter((option) => option === '-i'), word, ...files)[1]);
      const [before, startMs] = [nodesMs(), performance.now()];
      const [output, commandMs] = timed(...command, '--grep', word, ...options);
      const [after, wallMs] = [nodesMs(), performance.now() - startMs];
      // What the nodes use anyway in such a time is not the search's.
      await wait(wallMs);
      ms.nodes.push(after - before - (nodesMs() - after));
      ms.command.push(commandMs);

      const { lines, incomplete }: LogSearchResult = JSON.parse(output);
      const expected = options.includes('--since') ? nodes : files.length;
      if (lines.length !== expected) throw new Error(`${lines.length} lines of ${expected}: ${JSON.stringify(incomplete)}`);
    }
    const [grepMs, searchMs] = [median(ms.grep), median(ms.nodes)];
    const cells = [[word, ...options].join(' '), grepMs, searchMs, (searchMs / grepMs).toFixed(1), median(ms.command)];
    console.log(`| ${cells.join(' | ')} |`);
  }
});
