/** `kontiki volume evacuate NODE`: tells the volume-copies controller to move all replicas off a node, and waits for it. */

import type { Command } from 'commander';
import { poll } from '../../lib/async/poll.ts';
import { type Clock, systemClock } from '../../lib/time/clock.ts';
import type { Client } from '../../machinery/client/client.ts';
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import type { Node } from '../../machinery/kinds/types.ts';
import { nodes, persistentVolumes } from '../../machinery/resources/resources.ts';
import { unless } from '../../machinery/values/status.ts';
import { counted, listed } from '../../machinery/values/words.ts';
import { claimKeyOf } from '../../machinery/volumes/last-replica.ts';
import { localVolumeOf } from '../../machinery/volumes/local.ts';
import { progressOf } from '../../machinery/volumes/mirrored.ts';
import { type ReplicaRecord, replicaNodesOf, replicaRecordOf } from '../../machinery/volumes/replica-record.ts';
import { evacuatedNodesOf, evacuateFrom, evacuationBlocked } from '../../machinery/volumes/replica-requests.ts';
import { type AccessOptions, withAccess, withApi } from '../client/api-access.ts';
import { forAdministrators } from '../client/cluster-rights.ts';
import { CliError, commandFailed, usageError } from '../terminal/errors.ts';
import { say } from '../terminal/output.ts';
import { found } from './volume-access.ts';

const pollMs = 1_000;
/** How long a volume must stay blocked to be reported. A disruption budget, for example, often refuses only for a moment. */
const blockedMs = 10_000;

const help = `
The node is cordoned. Each replica is rebuilt on another node before it is removed from this one, and pods that use it here are evicted
last. The command fails, with the reason, if a replica cannot move. The evacuation continues in the background until it is complete or you
run kubectl uncordon. Volumes of the StorageClass local are only listed.`;

export function addEvacuateCommand(volume: Command): void {
  withAccess(volume.command('evacuate <node>').description('move all volume replicas off a node. Waits until they have moved'))
    .option('--timeout <seconds>', 'stop waiting after this long without progress', '300')
    .addHelpText('after', help)
    .runs('anywhere')
    .examples('kontiki volume evacuate node-2')
    .action(async (node: string, { timeout, ...options }: AccessOptions & { timeout: string }) => {
      const timeoutMs = Number(timeout) * 1_000;
      if (!(timeoutMs > 0)) throw usageError(`--timeout must be a number of seconds, not "${timeout}"`);
      await withApi(options, ({ client }) =>
        evacuate(node, { client, clock: systemClock, timeoutMs, say }).catch(forAdministrators()),
      );
    });
}

export interface EvacuateOptions {
  client: Client;
  clock: Clock;
  timeoutMs: number;
  say(line: string): void;
}

/** CliError when replicas stay on the node. */
export async function evacuate(node: string, options: EvacuateOptions): Promise<void> {
  const { client, say } = options;
  await cordon(node, options);
  const left = await waitForReplicas(node, options, blockedMs);
  const { items } = await client.list(persistentVolumes);
  const local = items.filter((volume) => !replicaRecordOf(volume) && localVolumeOf(volume)?.node === node);
  for (const volume of local) say(`${claimKeyOf(volume)} is not replicated and stays on ${node}: use kontiki volume move`);
  if (left.length > 0) throw replicasLeft(node, left);
  say(`${node} has no replicas`);
}

export async function cordon(
  node: string,
  { client, say }: Pick<EvacuateOptions, 'client' | 'say'>,
  annotations?: Record<string, string>,
): Promise<void> {
  const { spec } = await found(client.get(nodes, node), `node ${node} not found: kubectl get nodes lists them`);
  if (!spec?.unschedulable || annotations)
    await client.patch(nodes, node, 'merge', {
      ...(annotations && { metadata: { annotations } }),
      spec: { unschedulable: true },
    });
  say(`${node} is cordoned; kubectl uncordon ${node} cancels the evacuation`);
}

/** CliError if the user has cancelled the evacuation. */
export async function cordonedNode(client: Client, name: string): Promise<Node> {
  const node = await client.get(nodes, name);
  if (!node.spec?.unschedulable) throw commandFailed(`${name} was uncordoned, which cancelled the evacuation`);
  return node;
}

export function replicasLeft(node: string, left: readonly PersistentVolume[]): CliError {
  const reasons = left.map((volume) => `\n  ${claimKeyOf(volume)}: ${blockOf(volume) ?? `timed out ${stateOf(volume)}`}`);
  const fields = { volumes: left.map(({ metadata }) => metadata.name) };
  return new CliError('CommandFailed', `${counted(left.length, 'replica')} could not leave ${node}:${reasons.join('')}`, fields);
}

/** Returns the volumes that still have a replica on the node when all were blocked for `blockedMsMax`, or nothing has changed for too long. */
export async function waitForReplicas(
  node: string,
  { client, clock, timeoutMs, say }: EvacuateOptions,
  blockedMsMax = timeoutMs,
): Promise<PersistentVolume[]> {
  const reported = new Set<string>();
  let last = { state: '', sinceMs: clock.monotonicMs() };

  return poll({ clock, intervalMs: pollMs }, async () => {
    await cordonedNode(client, node);
    const { items } = await client.list(persistentVolumes);
    const left = items.filter((volume) => hasReplicaOn(node, volume));
    if (left.length === 0) return left;

    for (const volume of left) {
      const line = `${claimKeyOf(volume)}: ${blockOf(volume) ?? stateOf(volume)}`;
      if (!evacuatedNodesOf(volume).includes(node)) await request(client, node, volume);
      else if (!reported.has(line)) {
        reported.add(line);
        say(line);
      }
    }

    const state = JSON.stringify(left.map((volume) => [volume.metadata.name, stateOf(volume), progressOf(volume)]));
    if (state !== last.state) last = { state, sinceMs: clock.monotonicMs() };
    const limitMs = left.every(blockOf) ? Math.min(blockedMsMax, timeoutMs) : timeoutMs;
    return clock.monotonicMs() - last.sinceMs >= limitMs && left;
  });
}

export function hasReplicaOn(node: string, volume: PersistentVolume): boolean {
  const record = replicaRecordOf(volume);
  return record !== undefined && replicaNodesOf(record).includes(node) && !volume.metadata.deletionTimestamp;
}

/** The next poll repeats a request that met a conflict. */
async function request(client: Client, node: string, volume: PersistentVolume): Promise<void> {
  const { name, resourceVersion } = volume.metadata;
  const annotations = { [evacuateFrom]: [...evacuatedNodesOf(volume), node].join(',') };
  const patch = { metadata: { resourceVersion, annotations } };
  await unless(['Conflict', 'NotFound'], client.patch(persistentVolumes, name, 'merge', patch));
}

const blockOf = ({ metadata }: PersistentVolume): string | undefined => metadata.annotations?.[evacuationBlocked];

function stateOf(volume: PersistentVolume): string {
  const behind = Object.keys((replicaRecordOf(volume) as ReplicaRecord).behind);
  return behind.length > 0
    ? `waiting until the replica on ${listed(behind)} is in sync`
    : 'waiting until it is no longer in use here';
}
