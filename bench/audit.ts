/**
 * `npm run bench -- audit`: what the audit record costs. Two APIs in this process, with and without it, take turns under the same
 * load from a child process. They have no Raft log, so a daemon's requests cost more, and the record's part is smaller.
 * `--rounds N` (200), `--idle SECONDS` (120; 0 starts no cluster).
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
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
  options: { rounds: { type: 'string', default: '200' }, idle: { type: 'string', default: '120' } },
});
const requestsPerTurn = 250;
const warmUpRounds = 10;

const secretCount = 50;
const inDefault = '/api/v1/namespaces/default';
const loads = [
  { name: 'reads of a ConfigMap', path: `${inDefault}/configmaps/s-0`, code: 200 },
  { name: 'reads of a Secret', path: `${inDefault}/secrets/s-0`, code: 200 },
  { name: 'reads of 50 Secrets in turn', path: `${inDefault}/secrets/s-NUMBER`, code: 200, names: secretCount },
  { name: 'refused requests', path: `${inDefault}/secrets/s-0`, code: 403 },
  { name: 'refused requests, each for another name', path: `${inDefault}/secrets/NUMBER`, code: 403 },
];

/** The record's clock moves only in its own turns, so that they pay for its writes. */
async function server(hasRecord: boolean) {
  const [store, clock] = [await MemoryCluster.open(), new ManualClock()];
  const api = await listeningApi({ store, ...(hasRecord && { auditRecord: await new AuditNodes(store, clock).record() }) });
  for (const kind of [r.configMaps, r.secrets] as r.Resource<ConfigMap>[])
    for (let number = 0; number < secretCount; number++)
      await api.api
        .client()
        .create(kind, { metadata: { name: `s-${number}` }, data: { a: 'abcd'.repeat(256) } }, { namespace: 'default' });
  return { ...api, clock };
}

const client = fork(join(import.meta.dirname, 'audit-load.ts'));

/** CPU time per request in µs. */
async function turn(api: Awaited<ReturnType<typeof server>>, { path, code, names }: (typeof loads)[number]): Promise<number> {
  const before = process.cpuUsage();
  const usedUs = () => Object.values(process.cpuUsage(before)).reduce((sum, us) => sum + us);
  const tls = { ca: api.issuer.ca, ...(code === 200 && api.admin) };
  client.send({ port: api.port, tls, path, code, names, requests: requestsPerTurn } satisfies Turn);
  await once(client, 'message');
  await api.clock.advance(usedUs() / 1_000);
  return usedUs() / requestsPerTurn;
}

console.log(
  '| load | CPU time per request without the record | with it | difference, with its standard error |\n|---|---|---|---|',
);
const mean = (all: readonly number[]) => all.reduce((sum, one) => sum + one) / all.length;
for (const load of loads) {
  const [plain, recording] = [await server(false), await server(true)];
  const rounds: { without: number; added: number }[] = [];
  for (let round = -warmUpRounds; round < Number(values.rounds); round++) {
    // This order cancels a drift.
    const [a, b, c, d] = [
      await turn(plain, load),
      await turn(recording, load),
      await turn(recording, load),
      await turn(plain, load),
    ];
    if (round >= 0) rounds.push({ without: (a + d) / 2, added: (b + c - a - d) / 2 });
  }
  const [without, added] = [mean(rounds.map((one) => one.without)), mean(rounds.map((one) => one.added))];
  const error = Math.sqrt(mean(rounds.map((one) => (one.added - added) ** 2)) / rounds.length);
  const percent = (us: number) => ((100 * us) / without).toFixed(1);
  console.log(
    `| ${load.name} | ${without.toFixed(1)} µs | ${(without + added).toFixed(1)} µs | ${percent(added)} ± ${percent(error)} % |`,
  );
  await Promise.all([plain.close(), recording.close()]);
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
