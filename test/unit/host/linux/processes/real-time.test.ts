import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import * as assert from 'uvu/assert';
import { test } from '../../../../support/uvu.ts';

/**
 * Reports how the kernel schedules it and its children: the 41st field of /proc/PID/stat (proc(5)). Its clock jumps to each timer,
 * and it pretends to use the next of `shares` of a core meanwhile.
 */
const thread = `
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { parentPort, workerData } from 'node:worker_threads';
import { keepThreadRealTime, makeProcessRealTime } from '${new URL('../../../../../src/host/linux/processes/real-time.ts', import.meta.url)}';
const { dir, shares } = workerData;
const policyIn = (stat) => Number(stat.slice(stat.lastIndexOf(')') + 2).split(' ')[38]);
const enable = (controllers) => writeFileSync(dir + '/cgroup.subtree_control', controllers + '\\n');
enable('memory pids');
const other = spawn('sh', ['-c', 'read line; cat /proc/self/stat']);
const early = await makeProcessRealTime(other.pid, dir).catch(({ code }) => code);
const stop = new AbortController();
const own = [];
let [nowMs, ranMs] = [0, 0];
const setTimer = (ms, fire) => {
  own.push(policyIn(readFileSync('/proc/thread-self/stat', 'utf8')));
  enable('cpu memory pids');
  const share = shares.shift();
  nowMs += ms;
  ranMs += ms * share;
  setImmediate(share === undefined ? () => stop.abort() : fire);
  return { cancel() {} };
};
const refused = await keepThreadRealTime({ setTimer, monotonicMs: () => nowMs }, stop.signal, dir, () => ranMs).catch(() => !stop.signal.aborted);
const child = spawnSync('cat', ['/proc/self/stat'], { encoding: 'utf8' }).stdout;
await makeProcessRealTime(other.pid, dir).catch(() => undefined);
other.stdin.end('go on\\n');
const [stat] = await once(other.stdout, 'data');
parentPort.postMessage({ early, refused, own, child: policyIn(child), grandchild: policyIn(String(stat)) });
`;

const [usual, roundRobin] = [0, 2];
const isAllowed = spawnSync('chrt', ['--rr', '1', 'true']).status === 0;

/** The first of `shares` is that of the wait for the CPU controller. */
async function report(shares: number[]): Promise<{ own: number[] }> {
  const dir = mkdtempSync(join(tmpdir(), 'real-time-'));
  const worker = new Worker(new URL(`data:text/javascript,${encodeURIComponent(thread)}`), { workerData: { dir, shares } });
  const [reported] = await once(worker, 'message');
  await worker.terminate();
  rmSync(dir, { recursive: true });
  return reported;
}

test('a thread, or a process with its children, gets real-time priority where that is allowed, once the CPU controller is enabled', async () => {
  const [own, grandchild] = isAllowed ? [[usual, roundRobin], roundRobin] : [[usual], usual];
  assert.equal(await report([0]), { early: 'Early', refused: !isAllowed, own, child: usual, grandchild });
});

test('a busy thread loses real-time priority until it is calm again', async () => {
  const { own } = await report([0, 0.4, 0.9, 0.4, 0.1]);
  assert.equal(own, isAllowed ? [usual, roundRobin, roundRobin, usual, usual, roundRobin] : [usual]);
});

test.run();
