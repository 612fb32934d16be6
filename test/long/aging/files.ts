/** A node's bounded files. Those that take weeks to fill are written here. */
import { randomBytes, randomInt, randomUUID } from 'node:crypto';
import { appendFileSync, existsSync, globSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { logFilesMax } from '../../../src/agent/pod-facts/linux/log-rotation.ts';
import { UsageLog } from '../../../src/agent/usage-history/usage-log.ts';
import { ClusterKeyFile, clusterKeyBytes, clusterKeysMax } from '../../../src/data-dir/cluster-key-file.ts';
import { linuxFiles } from '../../../src/host/linux/index.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import type { LabPeer } from '../../../src/local-cluster/state/state.ts';
import { until } from '../../support/until.ts';
import type { Level } from './structures.ts';

export const audit = { enabled: true, maxSizeMiB: 1, maxBackups: 10 };
export const templatesMax = 16;
const accessLogBytesMax = 64 * 2 ** 20;
const formerKeys = Array.from({ length: clusterKeysMax }, () => randomBytes(clusterKeyBytes));

const keyFileOf = ({ dataDir }: LabPeer) => new ClusterKeyFile(linuxFiles, join(dataDir, 'cluster.key'));
const accessLogOf = ({ dataDir }: LabPeer) => join(dataDir, 'agent', 'ingress-access.log');

/** Call it while the node is stopped. */
export async function writeAgedFiles(peer: LabPeer): Promise<void> {
  keyFileOf(peer).add(formerKeys);
  await writeUsage(join(peer.dataDir, 'agent', 'usage', 'day'), 60_000, 1_440, 3 << 20);
  await writeUsage(join(peer.dataDir, 'agent', 'usage', 'month'), 600_000, 4_320, 6 << 20);
}

/** The samples of 250 busy pods, which reach the limit in bytes before that in time. */
async function writeUsage(dir: string, stepMs: number, steps: number, bytesMax: number): Promise<void> {
  const log = new UsageLog({ dir, fileMs: 60 * stepMs, keptMs: steps * stepMs, bytesMax, clock: systemClock });
  const pod = (_: unknown, number: number) => ({
    kind: 'pods' as const,
    namespace: 'shop',
    name: `web-${number}`,
    uid: randomUUID(),
  });
  const subjects = Array.from({ length: 250 }, pod);
  const values = () => ({ cpu: randomInt(1e3), memory: randomInt(1e9), received: randomInt(1e6), sent: randomInt(1e6) });

  for (let left = steps; left > 0; left--) {
    await log.append({ atMs: Date.now() - left * stepMs, entries: subjects.map((subject) => ({ subject, values: values() })) });
  }
}

/** Lets the agent rotate one full log, and almost fills the next. */
export async function fillAccessLog(peer: LabPeer): Promise<void> {
  const file = accessLogOf(peer);
  const lines = Buffer.alloc(accessLogBytesMax, '192.0.2.1 - - [01/Jan/2027:00:00:00 +0000] "GET /cart HTTP/1.1" 200 612\n');
  await until('haproxy has opened its log', async () => existsSync(file));

  appendFileSync(file, lines);
  await until('the access log is rotated', async () => statSync(file).size < accessLogBytesMax);
  appendFileSync(file, lines.subarray(0, -4_096));
}

export function levelsOfFiles(peer: LabPeer): Level[] {
  const count = (pattern: string) => globSync(join(peer.dataDir, pattern)).length;
  const accessLogBytes = statSync(accessLogOf(peer)).size + statSync(`${accessLogOf(peer)}.1`).size;

  return [
    { name: 'audit log', share: count('audit/audit-*.log') / audit.maxBackups },
    { name: 'access log', share: accessLogBytes / (2 * accessLogBytesMax) },
    { name: 'container log', share: count(`agent/logs/pods/default_${peer.name}_*/main/*`) / logFilesMax },
    { name: 'volume templates', share: count('agent/blank-volumes/*') / templatesMax },
    { name: 'cluster keys', share: keyFileOf(peer).all.length / clusterKeysMax },
  ];
}
