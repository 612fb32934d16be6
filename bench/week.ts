/**
 * `bash scripts/bench.sh week [--days N]`: a simulated week of a cluster with 5 nodes and 200 pods: the disk space of history and
 * usage files, the memory of the state and its history, and the latency of point-in-time reads, also with 20,000 objects. The
 * writes are first recorded from a real local cluster (week-writes.ts). Prints Markdown.
 */
import { randomBytes } from 'node:crypto';
import { mkdtemp, readdir, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as turn } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { kinds } from '../src/api/kinds/index.ts';
import { HistoryReconciler } from '../src/cluster/history/node.ts';
import type { ConsensusStatus } from '../src/consensus/types.ts';
import { eventExpiry } from '../src/daemon/leader/event-expiry.ts';
import { Archive } from '../src/history/archive.ts';
import { DiskDirectory } from '../src/history/linux/directory.ts';
import { historySource } from '../src/history/source.ts';
import { silentLogger } from '../src/lib/logging/logger.ts';
import { originCondition } from '../src/store/origin.ts';
import { ManualClock, settle } from '../test/support/manual-clock.ts';
import { listeningApi } from '../test/unit/api/listening.ts';
import { MemoryCluster } from '../test/unit/api/memory-cluster.ts';
import { writeUsage } from './week-usage.ts';
import { recordWrites, Template, Workload } from './week-writes.ts';

const { values } = parseArgs({ options: { days: { type: 'string', default: '7' } } });
const days = Number(values.days);
const minuteMs = 60_000;
const dayMs = 1_440 * minuteMs;
const nodes = 5;
/** Each rolls once a day. */
const deployments = 20;
const replicas = 10;
/** Each runs every five minutes. */
const cronJobs = 5;
const runEveryMinutes = 5;

const row = (...cells: string[]) => console.log(`| ${cells.join(' | ')} |`);
const mib = (bytes: number) => `${(bytes / 2 ** 20).toFixed(1)} MiB`;
setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

async function sizeOf(dir: string): Promise<number> {
  const files = await readdir(dir, { recursive: true, withFileTypes: true });
  const sizes = files
    .filter((file) => file.isFile())
    .map(async ({ parentPath, name }) => (await stat(join(parentPath, name))).size);
  return (await Promise.all(sizes)).reduce((sum, bytes) => sum + bytes, 0);
}

/** This process' memory without garbage. */
function memory(): number {
  collect();
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}

/** The state and its history on one control-plane node. */
async function live(templates: { rollout: Template; run: Template }, dir: string, objects: number) {
  const before = memory();
  const store = await MemoryCluster.open();
  const archive = await Archive.open(new DiskDirectory(dir));
  // While more than one file's worth is pending, the disk is still writing.
  const settled = async () => {
    await settle();
    while (store.revision - (archive.last ?? 0) > 4_000) await turn();
  };
  const clock = new ManualClock(Date.now() - days * dayMs, settled);
  const reconciler = new HistoryReconciler({
    ...{ store: store.inner, archive, missed: [], clock, logger: silentLogger },
    settings: { keepMs: (days + 1) * dayMs, bytesMax: 2 ** 31 },
    disk: { state: { low: false, totalBytes: 2 ** 40, freeBytes: 2 ** 39, lowBytes: 0, reserveBytes: 0 } },
    isTrusted: () => true,
    status: () => ({ id: 'a', membership: { voters: ['a'], votersOutgoing: [], learners: [] } }) as unknown as ConsensusStatus,
    open: () => ({ files: async () => [], read: () => Promise.reject(new Error('there is no other node')) }),
  });
  const write = async (writes: readonly (readonly [key: string, text: string | undefined])[]) => {
    const operations = writes.map(([key, text]) => {
      return text === undefined ? ({ type: 'delete', key } as const) : ({ type: 'put', key, value: Buffer.from(text) } as const);
    });
    const by = { atMs: clock.wallMs(), user: 'system:node:machine-1', program: 'kontiki-agent' };
    await store.write({ conditions: [originCondition(by)], operations });
  };
  const begin = async (template: Template, index: number) => {
    const name = template.recorded.name.replace('000', index.toString(36).padStart(3, '0'));
    const workload = new Workload(template, name);
    for (const written of workload.begin(clock.wallMs())) await write([written]);
    return workload;
  };
  const webs: Workload[] = [];
  const jobs: Workload[] = [];
  for (let index = 0; index < deployments; index++) webs.push(await begin(templates.rollout, index));
  for (let index = 0; index < cronJobs; index++) jobs.push(await begin(templates.run, index));
  // More of the same objects, which never change.
  for (let index = deployments; store.list('').records.length < objects; index++) await begin(templates.rollout, index);
  const expiry = eventExpiry({ store, clock, logger: silentLogger });
  reconciler.start();
  expiry.start();
  const needed: number[] = [];
  for (let minute = 0; minute < (days * dayMs) / minuteMs; minute++) {
    await clock.advance(minuteMs);
    const due = [
      ...webs.filter((_, index) => minute % 1_440 === Math.floor((index * 1_440) / webs.length)),
      ...jobs.filter((_, index) => minute % runEveryMinutes === index % runEveryMinutes),
    ];
    for (const workload of due) for (const writes of workload.next(clock.wallMs())) await write(writes);
    if (minute % 1_440 === 1_439) needed.push(memory() - before);
  }
  await expiry.stop();
  await reconciler.close();
  return { store, archive, clock, reader: reconciler.reader, needed };
}

/** The latencies of the requests of `kontiki kubeconfig --at` and then `kubectl get pods -A`. */
async function responseTimes({ store, clock, reader }: Awaited<ReturnType<typeof live>>): Promise<string[]> {
  const endMs = clock.wallMs();
  const clusterKey = randomBytes(32);
  const api = await listeningApi({ store, kinds, history: historySource(reader, () => clusterKey) });
  const times: string[] = [];
  for (const day of [0.5, days / 2, days - 0.01]) {
    const [beganMs, used] = [performance.now(), process.cpuUsage()];
    const requested = await api.request(`/kontiki/history/moment?at=${Math.round(endMs - (days - day) * dayMs)}`);
    const { revision } = requested.json<{ revision: number }>();
    const accept = 'application/json;as=Table;v=v1;g=meta.k8s.io';
    const response = await api.request(`/kontiki/past/${revision}/api/v1/pods?limit=500`, { headers: { accept } });
    if (response.code !== 200) throw new Error(response.text);
    const { user, system } = process.cpuUsage(used);
    const rows = response.json<{ rows: unknown[] }>().rows.length;
    if (rows < deployments * replicas) throw new Error(`the state of day ${day} has ${rows} pods`);
    times.push(`${((performance.now() - beganMs) / 1_000).toFixed(2)} (${((user + system) / 1e6).toFixed(2)}) s`);
  }
  await api.close();
  return times;
}

const directory = await mkdtemp(join(tmpdir(), 'kontiki-week-'));
try {
  const { rollout, run, quietWritesPerHour } = await recordWrites(replicas);
  const templates = { rollout: new Template(rollout), run: new Template(run) };
  console.log(
    `A rollout of ${replicas} pods makes ${rollout.changes.length} changes, a run of a CronJob ${run.changes.length}, `,
  );
  console.log(`a cluster in which nothing happens ${quietWritesPerHour.toFixed(0)} in an hour.\n`);
  row('objects', 'changes', 'history', 'memory after a day', 'at the end', 'a state of the first day', 'middle', 'end');
  row(...Array<string>(8).fill('---'));
  for (const objects of [0, 20_000]) {
    const historyDir = join(directory, `past-${objects}`);
    const lived = await live(templates, historyDir, objects);
    const { store, needed } = lived;
    const [count, changes, disk] = [store.list('').records.length, store.revision, await sizeOf(historyDir)];
    row(String(count), String(changes), mib(disk), mib(needed[0]!), mib(needed.at(-1)!), ...(await responseTimes(lived)));
  }
  const usage = join(directory, 'usage');
  const pods = (deployments * replicas) / nodes;
  const jobsEach5Minutes = cronJobs / nodes;
  await writeUsage(usage, { pods, jobsEach5Minutes, minutes: (days * dayMs) / minuteMs, startMs: Date.now() - days * dayMs });
  console.log(`\nUsage files of a node with ${pods} pods: ${mib(await sizeOf(usage))}`);
} finally {
  await rm(directory, { recursive: true });
}
