import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { test } from 'uvu';
import * as assert from 'uvu/assert';

/** Reports its own scheduling policy and that of what it starts: field 41 of /proc/PID/stat (proc(5)). */
const thread = `
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { parentPort, workerData } from 'node:worker_threads';
import { letRunFirst, runFirst } from '${new URL('../../../src/lib/real-time.ts', import.meta.url)}';
const policyIn = (stat) => Number(stat.slice(stat.lastIndexOf(')') + 2).split(' ')[38]);
const share = (controllers) => writeFileSync(workerData + '/cgroup.subtree_control', controllers + '\\n');
share('memory pids');
const other = spawn('sh', ['-c', 'read line; cat /proc/self/stat']);
const early = await letRunFirst(other.pid, workerData).catch(({ code }) => code);
let looks = 0;
const setTimer = (_ms, look) => {
  looks++;
  share('cpu memory pids');
  setImmediate(look);
};
const refused = await runFirst({ setTimer }, new AbortController().signal, workerData).then(() => false, () => true);
const child = spawnSync('cat', ['/proc/self/stat'], { encoding: 'utf8' }).stdout;
await letRunFirst(other.pid, workerData).catch(() => undefined);
other.stdin.end('go on\\n');
const [stat] = await once(other.stdout, 'data');
const own = policyIn(readFileSync('/proc/thread-self/stat', 'utf8'));
parentPort.postMessage({ early, looks, refused, own, child: policyIn(child), grandchild: policyIn(String(stat)) });
`;

const policies = { usual: 0, roundRobin: 2 };

test('a thread gets real-time priority where the kernel allows it, or a process with all its children, once cgroups share the CPU', async () => {
  const isAllowed = spawnSync('chrt', ['--rr', '1', 'true']).status === 0;
  const workerData = mkdtempSync(join(tmpdir(), 'real-time-'));
  const worker = new Worker(new URL(`data:text/javascript,${encodeURIComponent(thread)}`), { workerData });
  const [told] = await once(worker, 'message');
  await worker.terminate();
  rmSync(workerData, { recursive: true });
  const { usual, roundRobin } = policies;
  const first = isAllowed ? roundRobin : usual;
  assert.equal(told, { early: 'Early', looks: 1, refused: !isAllowed, own: first, child: usual, grandchild: first });
});

test.run();
