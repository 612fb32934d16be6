/**
 * `npm run bench -- audit`: what the audit record costs. Two runs of one API differ by more than that, so the CPU time is read
 * around the record's code. The API runs in this process without a Raft log, under the load of a child process.
 * `--turns N` of 1,000 requests (100), `--idle SECONDS` (120; 0 starts no cluster).
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { systemClock } from '../src/lib/time/clock.ts';
import { type AuditReport, auditPath } from '../src/machinery/access/audit-report.ts';
import type { ConfigMap } from '../src/machinery/kinds/types.ts';
import * as r from '../src/machinery/resources/resources.ts';
import { Lab } from '../test/support/lab.ts';
import { ManualClock } from '../test/support/manual-clock.ts';
import { listeningApi } from '../test/unit/api/listening.ts';
import { MemoryCluster } from '../test/unit/api/memory-cluster.ts';
import { AuditNodes } from '../test/unit/cluster/audit/audit-nodes.ts';
import type { Turn } from './audit-load.ts';

const { values } = parseArgs({
  options: { turns: { type: 'string', default: '100' }, idle: { type: 'string', default: '120' } },
});
const requestsPerTurn = 1_000;
const warmUpTurns = 10;

const secretCount = 50;
const inDefault = '/api/v1/namespaces/default';
const loads = [
  { name: 'reads of a ConfigMap', path: `${inDefault}/configmaps/s-0`, code: 200 },
  { name: 'reads of a Secret', path: `${inDefault}/secrets/s-0`, code: 200 },
  { name: 'reads of 50 Secrets in turn', path: `${inDefault}/secrets/s-NUMBER`, code: 200, names: secretCount },
  { name: 'refused requests', path: `${inDefault}/secrets/s-0`, code: 403 },
  { name: 'refused requests, each for another name', path: `${inDefault}/secrets/NUMBER`, code: 403 },
];

const client = fork(join(import.meta.dirname, 'audit-load.ts'));

function cpuUs(): number {
  const { user, system } = process.cpuUsage();
  return user + system;
}

/** CPU time per request in µs: all of it, and the record's part. */
async function measure({ path, code, names }: (typeof loads)[number]): Promise<{ all: number; part: number }> {
  const [store, clock] = [await MemoryCluster.open(), new ManualClock(Date.now())];
  const nodes = new AuditNodes(store, clock);
  const apiClock = { ...systemClock, wallMs: () => clock.wallMs() };
  const api = await listeningApi({ store, clock: apiClock, auditRecord: await nodes.record() });
  const data = { a: 'abcd'.repeat(256) };
  for (const kind of [r.configMaps, r.secrets] as r.Resource<ConfigMap>[]) {
    for (let number = 0; number < secretCount; number++)
      await api.api.client().create(kind, { metadata: { name: `s-${number}` }, data }, { namespace: 'default' });
  }

  let [partUs, meterUs] = [0, 0];
  const recorder = api.api.recorder as unknown as Record<string, (...request: unknown[]) => void>;
  for (const name of ['served', 'failed']) {
    const method = recorder[name]!.bind(recorder);
    recorder[name] = (...request) => {
      // The first reading is slow. The second and third show what a reading costs.
      const [cold, warm, before] = [cpuUs(), cpuUs(), cpuUs()];
      method(...request);
      partUs += cpuUs() - before - (before - warm);
      meterUs += before - cold + 2 * (before - warm);
    };
  }

  const turns = Number(values.turns);
  const tls = { ca: api.issuer.ca, ...(code === 200 && api.admin) };
  let startUs = 0;
  for (let turn = -warmUpTurns; turn < turns; turn++) {
    if (turn === 0) [partUs, meterUs, startUs] = [0, 0, cpuUs()];
    const beforeUs = cpuUs();
    client.send({ port: api.port, tls, path, code, names, requests: requestsPerTurn } satisfies Turn);
    await once(client, 'message');

    // The record's time passes as on a node that this load saturates. A write that is due happens now, alone.
    const servedUs = cpuUs();
    const { timers } = clock;
    await clock.advance((servedUs - beforeUs) / 1_000);
    if (clock.timers < timers) await nodes.writers.get('one')?.flush(new AbortController().signal);
    partUs += cpuUs() - servedUs;
  }
  const all = cpuUs() - startUs - meterUs;
  await api.close();
  return { all: all / (turns * requestsPerTurn), part: partUs / (turns * requestsPerTurn) };
}

console.log("| load | CPU time per request | the record's part |\n|---|---|---|");
for (const load of loads) {
  const { all, part } = await measure(load);
  console.log(`| ${load.name} | ${all.toFixed(0)} µs | ${part.toFixed(1)} µs: ${((100 * part) / all).toFixed(1)} % |`);
}
client.kill();

if (Number(values.idle) > 0) {
  const lab = new Lab();
  await lab.up(3);
  try {
    const sinceMs = Date.now();
    await sleep(Number(values.idle) * 1_000);
    const { items } = JSON.parse(await lab.ok(['get', '--raw', `${auditPath}?since=${sinceMs}`])) as AuditReport;
    const requests = items.filter(({ action }) => action !== 'change').length;
    console.log(`\nThree idle nodes recorded ${requests} entries in ${values.idle} s. Only entries make the record write.`);
  } finally {
    await lab.down();
  }
}
