/** `kontiki volume mirror` and `accept-loss`: sets a volume's replica count, and which replica continues after others are lost. */

import { stdin } from 'node:process';
import { setTimeout as delay } from 'node:timers/promises';
import { version } from '../../lib/version.ts';
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import type { Node, Pod } from '../../machinery/kinds/types.ts';
import { isReady } from '../../machinery/objects/conditions.ts';
import { evictPod } from '../../machinery/pods/evictions.ts';
import { nodes, persistentVolumes, pods } from '../../machinery/resources/resources.ts';
import { unless } from '../../machinery/values/status.ts';
import { isProvisioned, localVolumeOf } from '../../machinery/volumes/local.ts';
import { isMissing, missingFile } from '../../machinery/volumes/lost.ts';
import { parseReplicaCount, replicasMax } from '../../machinery/volumes/mirrored.ts';
import { moveOf } from '../../machinery/volumes/moving.ts';
import { claimNamesOf } from '../../machinery/volumes/pod-claims.ts';
import type { ReplicaRecordChange } from '../../machinery/volumes/replica-record.ts';
import {
  changedReplicaRecord,
  initialReplicaRecord,
  type ReplicaRecord,
  replicaRecordAnnotation,
  replicaRecordOf,
  replicaRecordText,
} from '../../machinery/volumes/replica-record.ts';
import { replicatedSince } from '../../machinery/volumes/replica-status.ts';
import { type Api, withApi } from '../client/api-access.ts';
import { confirmed } from '../terminal/confirmation.ts';
import { commandFailed, usageError } from '../terminal/errors.ts';
import { say } from '../terminal/output.ts';
import { stdout } from '../terminal/streams.ts';
import { pollIntervalMs, type VolumeOptions, volumeOf, waitText } from './volume-access.ts';
import { lossOffer, lossText } from './volume-replicas-text.ts';

const attemptsMax = 5;

type MirrorOptions = VolumeOptions & { replicas: string; restart?: true };

export async function mirror(claim: string, { replicas: text, restart, ...options }: MirrorOptions): Promise<void> {
  const wanted = parseReplicaCount(text);
  if (wanted === undefined) throw usageError(`--replicas must be a number from 1 to ${replicasMax}, not ${text}`);
  await withApi(options, async (api) => {
    for (let attempt = 1; ; attempt += 1) {
      const volume = await volumeOf(api, claim);
      const next = withWanted(volume, wanted);
      if (next === undefined || (await write(api, volume, next))) break;
      if (attempt === attemptsMax) throw changing(claim);
    }
    if (wanted === 1) return say(`the volume of ${claim} is set to 1 replica`);
    say(`the volume of ${claim} is set to ${wanted} replicas; kontiki volume list shows the sync progress`);
    const users = (await isBegun(api, claim)) ? [] : await podsOf(api, claim);
    if (users.length === 0) return;
    const names = users.map(({ metadata }) => metadata.name).join(' ');
    const canAsk = stdin.isTTY && process.stdout.isTTY;
    if (restart || (canAsk && (await confirmed(false, `Replication starts when ${names} is restarted. Restart now?`, canAsk))))
      return restartPods(api, claim, users);
    say(`replication starts when its pods restart: kubectl delete pod ${names} -n ${api.namespace}`);
  });
}

/** Whether its pods have started using it as a replicated volume. */
const isBegun = async (api: Api, claim: string) => replicaRecordOf(await volumeOf(api, claim))?.term !== 0;

const podsOf = async ({ client, namespace }: Api, claim: string) =>
  usersOf(claim, (await client.list(pods, { namespace })).items);

/** The pods that have the volume open. */
export function usersOf(claim: string, pods: readonly Pod[]): Pod[] {
  const isRunning = ({ status }: Pod) => status?.phase === 'Running' || status?.phase === 'Pending';
  return pods.filter((pod) => pod.spec?.nodeName && isRunning(pod) && claimNamesOf(pod).includes(claim));
}

/** Evicts these pods, and resolves when their replacements use the volume. */
async function restartPods(api: Api, claim: string, users: readonly Pod[]): Promise<void> {
  const lonely = users.find(({ metadata }) => !metadata.ownerReferences?.some(({ controller }) => controller));
  if (lonely) {
    const { name } = lonely.metadata;
    throw commandFailed(`pod ${name} has no controller to recreate it: delete and recreate it yourself`);
  }
  const ids = new Set(users.map(({ metadata }) => metadata.uid));
  say('restarting its pods …');
  for (let lastReported: string | undefined; !(await isBegun(api, claim)); await delay(pollIntervalMs)) {
    const left = (await podsOf(api, claim)).filter(({ metadata }) => ids.has(metadata.uid) && !metadata.deletionTimestamp);
    // A disruption budget may deny it for now, and the pod may be gone.
    for (const pod of left) await unless(['TooManyRequests', 'NotFound', 'Conflict'], evictPod(api.client, pod));
    const text = left.length > 0 ? await waitText(api, claim) : undefined;
    if (text && text !== lastReported) say(text);
    lastReported = text;
  }
  say('its pods are running again; the replicas sync in the background');
}

/** Undefined if nothing changes. CliError when the volume cannot be replicated now. */
export function withWanted(volume: PersistentVolume, wanted: number): ReplicaRecord | undefined {
  const record = replicaRecordOf(volume);
  if (record) return changedReplicaRecord(record, { type: 'want', count: wanted });
  if (wanted === 1) return undefined;
  const { node = '' } = localVolumeOf(volume) ?? {};
  const move = moveOf(volume);
  if (move) throw commandFailed(`the volume is moving to ${move.to}; wait until the move is complete`);
  if (!isProvisioned(volume)) throw commandFailed(`${node} has not provisioned the volume yet; try again in a moment`);
  return initialReplicaRecord(node, wanted);
}

export async function acceptLoss(claim: string, { yes, ...options }: VolumeOptions & { yes?: boolean }): Promise<void> {
  await withApi(options, async (api) => {
    const volume = await volumeOf(api, claim);
    const record = recordOf(volume, claim);
    const ready = readyNodes((await api.client.list(nodes)).items);
    const wiped = isMissing(volume) ? localVolumeOf(volume)?.node : undefined;
    const offer = lossOffer(record, (name) => name !== wiped && ready.includes(name));
    if (typeof offer === 'string') throw commandFailed(offer);
    stdout.write(lossText(claim, offer, Date.now()));
    say(`A node that is only cut off may still run the volume's pods. Make sure that it is off: ${offer.holders.join(', ')}.`);
    if (!(await confirmed(yes, 'Lose these writes?'))) return say('Nothing was changed.');
    const type = record.current.includes(offer.node) ? 'choose' : 'accept-loss';
    await writeConfirmed(api, claim, record, { type, node: offer.node, at: new Date().toISOString() });
    say(`the volume of ${claim} continues from the replica on ${offer.node}`);
  });
}

export function recordOf(volume: PersistentVolume, claim: string): ReplicaRecord {
  const record = replicaRecordOf(volume);
  if (record) return record;
  throw commandFailed(`the volume of ${claim} is not replicated: it has no other replica`);
}

export const readyNodes = (all: readonly Node[]): string[] => all.filter(isReady).map(({ metadata }) => metadata.name);

/** Writes the user's decision about the record `seen`. CliError if the record has changed since. */
export async function writeConfirmed(api: Api, claim: string, seen: ReplicaRecord, change: ReplicaRecordChange): Promise<void> {
  const next = changedReplicaRecord(seen, change);
  const now = await volumeOf(api, claim);
  if (!next || replicaRecordOf(now)?.step !== seen.step || !(await write(api, now, next, { [missingFile]: null })))
    throw changing(claim);
}

const changing = (claim: string) => commandFailed(`the replicas of ${claim} changed in the meantime: run the command again`);

/** False on a conflict with a concurrent update. */
async function write({ client }: Api, { metadata }: PersistentVolume, record: ReplicaRecord, more = {}): Promise<boolean> {
  const { name, uid, resourceVersion } = metadata;
  const isNew = metadata.annotations?.[replicaRecordAnnotation] === undefined;
  const annotations = {
    [replicaRecordAnnotation]: replicaRecordText(record),
    ...(isNew && { [replicatedSince]: version }),
    ...more,
  };
  const patch = { metadata: { uid, resourceVersion, annotations } };
  return (await unless('Conflict', client.patch(persistentVolumes, name, 'merge', patch))) !== undefined;
}
