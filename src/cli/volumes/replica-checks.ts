/** `kontiki volume verify` and `resolve`: compares a volume's replicas, and selects the authoritative one if they differ. */

import { randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import { nodes, persistentVolumes } from '../../machinery/resources/resources.ts';
import { formatBytes } from '../../machinery/values/quantity.ts';
import { listed } from '../../machinery/values/words.ts';
import { isOnHold, type ReplicaRecord, replicaNodesOf } from '../../machinery/volumes/replica-record.ts';
import {
  differingReplicas,
  lastScrub,
  type Scrub,
  scrubOf,
  scrubProgress,
  scrubRequest,
} from '../../machinery/volumes/replica-status.ts';
import { type Api, withApi } from '../client/api-access.ts';
import { confirmed } from '../terminal/confirmation.ts';
import { commandFailed, usageError } from '../terminal/errors.ts';
import { print, say, wantsJson } from '../terminal/output.ts';
import { stdout } from '../terminal/streams.ts';
import { pollIntervalMs, type VolumeOptions, volumeOf } from './volume-access.ts';
import { readyNodes, recordOf, writeConfirmed } from './volume-replicas.ts';

/** A slice takes less than a minute. */
const progressTimeoutMs = 5 * 60_000;

export async function verify(claim: string, options: VolumeOptions): Promise<void> {
  const isJson = wantsJson(options);
  await withApi(options, async (api) => {
    const volume = await volumeOf(api, claim);
    checkComparable(volume, claim);
    const { name } = volume.metadata;
    const request = randomUUID();
    await api.client.patch(persistentVolumes, name, 'merge', { metadata: { annotations: { [scrubRequest]: request } } });
    const scrub = await result(api, name, claim, isJson ? () => {} : say);
    const { writer, differing, at } = scrub;
    const others = differingFromWriter(scrub);
    if (others.length > 0) process.exitCode = 1;
    if (isJson) return print({ claim: `${api.namespace}/${claim}`, comparedWith: writer, differing, verifiedAt: at });
    if (others.length === 0)
      return say(`the replicas of ${claim} on ${listed([writer, ...Object.keys(differing)])} are identical`);
    for (const node of others) say(`the replicas on ${writer} and ${node} differ within ${formatBytes(differing[node]!)}`);
    say(`find out which replica is intact, then run: kontiki volume resolve ${claim} --keep NODE -n ${api.namespace}`);
  });
}

/** Empty only if the replicas are identical. CliError when a node of 1.3.0 has found no difference, but has left out data. */
export function differingFromWriter(scrub: Scrub): string[] {
  const { writer, differing } = scrub;
  const others = Object.keys(differing).filter((node) => differing[node]! > 0);
  if (others.length > 0 || scrub.coverage === 'all') return others;

  const fix = 'drain and uncordon it, and run this command again';
  throw commandFailed(`only a part of the data was compared, because ${writer} replicates with an earlier release: ${fix}`);
}

/** Waits for the scrub that was requested last, by this command or a later one. */
async function result(api: Api, name: string, claim: string, report: (text: string) => void): Promise<Scrub> {
  let [offset, sinceMs] = [0, performance.now()];
  report('comparing the replicas …');
  for (; performance.now() - sinceMs < progressTimeoutMs; await delay(pollIntervalMs)) {
    const volume = await api.client.get(persistentVolumes, name);
    const last = scrubOf(volume, lastScrub);
    if (last && last.request === volume.metadata.annotations?.[scrubRequest]) return last;
    checkComparable(volume, claim);
    const now = scrubOf(volume, scrubProgress)?.offset ?? 0;
    if (now === offset) continue;
    [offset, sinceMs] = [now, performance.now()];
    report(`compared ${formatBytes(offset)} of ${volume.spec?.capacity?.storage} …`);
  }
  const why = `its node may be down: kontiki why pvc/${claim}`;
  throw commandFailed(`the comparison has made no progress for five minutes, and remains queued; ${why}`);
}

function checkComparable(volume: PersistentVolume, claim: string): void {
  const record = recordOf(volume, claim);
  if (record.current.length > 1 && !isOnHold(record)) return;
  throw commandFailed(`the volume of ${claim} has fewer than two in-sync replicas: see kontiki why pvc/${claim}`);
}

export async function resolve(
  claim: string,
  { keep, yes, ...options }: VolumeOptions & { keep: string; yes?: boolean },
): Promise<void> {
  await withApi(options, async (api) => {
    const volume = await volumeOf(api, claim);
    const record = recordOf(volume, claim);
    const choices = choicesOf(volume, record);
    if (choices.length === 0) {
      throw commandFailed(`no replicas of ${claim} are known to differ: kontiki volume verify ${claim} compares them`);
    }
    if (!choices.includes(keep)) throw usageError(`--keep must be ${listed(choices, 'or')}, not ${keep}`);
    if (!readyNodes((await api.client.list(nodes)).items).includes(keep)) {
      throw commandFailed(`${keep} is not Ready: bring it back, or keep another replica`);
    }
    const others = replicaNodesOf(record).filter((node) => node !== keep);
    stdout.write(`The volume of ${claim} will continue from the replica on ${keep}. Pods that use it are replaced.
It will lack data that only ${listed(others, 'or')} has. Those replicas are kept as orphans until you purge them, and are rebuilt in full.
`);
    if (!(await confirmed(yes, `Keep the replica on ${keep}?`))) return say('Nothing was changed.');
    await writeConfirmed(api, claim, record, { type: 'choose', node: keep, at: new Date().toISOString() });
    say(`the volume of ${claim} continues from the replica on ${keep}`);
  });
}

/** The nodes whose replica the user may choose. Empty when there is nothing to decide. */
export function choicesOf(volume: PersistentVolume, { conflict, unverified, current }: ReplicaRecord): readonly string[] {
  if (conflict) return Object.keys(conflict);
  return unverified || differingReplicas(volume).length > 0 ? current : [];
}
