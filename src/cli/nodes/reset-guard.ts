/**
 * Keeps `kontiki reset` from taking the last in-sync replica of a volume. The daemon is stopped by then, so the other nodes are queried. A reset
 * that keeps the volumes is part of disaster recovery and continues without a response; one that deletes them does not.
 */

import { readMembershipFile } from '../../cluster/membership/cli.ts';
import { type NodeConfig, pathsOf } from '../../config/config.ts';
import type { StoredVolume } from '../../doctor/left-volumes.ts';
import { hostPortOf } from '../../doctor/peers.ts';
import { linuxFiles } from '../../host/linux/index.ts';
import { errorMessage } from '../../lib/errors.ts';
import { unlessDamaged } from '../../lib/files/stored-file.ts';
import { hostPort } from '../../lib/net/addresses.ts';
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import type { Node } from '../../machinery/kinds/types.ts';
import * as r from '../../machinery/resources/resources.ts';
import { listed } from '../../machinery/values/words.ts';
import { claimKeyOf, isInSyncOn, lastReplicasOn, lastReplicaText } from '../../machinery/volumes/last-replica.ts';
import { localVolumeOf } from '../../machinery/volumes/local.ts';
import { replicaRecordOf } from '../../machinery/volumes/replica-record.ts';
import { openApi, type Source, sourceOfNode, sourceOfUser } from '../client/api-access.ts';
import { commandFailed } from '../terminal/errors.ts';

const timeoutMs = 5_000;
const namedMax = 4;
/** How many other nodes are queried: enough to include every control-plane node. */
const nodesMax = 8;

export interface ClusterView {
  volumes: readonly PersistentVolume[];
  nodes: readonly Node[];
}

/** Throws CliError, or returns a warning for the user, or ''. `cluster` is the reason when no cluster has responded. Pure. */
export function judgeReset(
  node: string,
  replicas: readonly StoredVolume[],
  cluster: ClusterView | string,
  deletes: boolean,
): string {
  const refuse = (why: string, fix: string): never => {
    const override = deletes ? 'To delete them anyway' : 'To reset it anyway';
    throw commandFailed(`${why}. ${fix}. ${override}, add --abandon-replicas`);
  };
  if (typeof cluster === 'string') {
    const why = `cannot tell whether ${node} has the last in-sync replica of ${namesOf(replicas)}: ${cluster}`;
    return deletes ? refuse(why, 'Set KUBECONFIG to an administrator kubeconfig of its cluster') : `Warning: ${why}.\n`;
  }
  const byHandle = new Map(cluster.volumes.map((volume) => [localVolumeOf(volume)?.handle, volume]));
  const volumes = replicas.flatMap(({ handle }) => byHandle.get(handle) ?? []);
  const others = cluster.nodes.filter(({ metadata }) => metadata.name !== node);
  const isMember = others.length < cluster.nodes.length;
  const last = lastReplicasOn(node, volumes, others);
  if (isMember && last.length > 0)
    refuse(lastReplicaText(node, last), `Move the replicas first, while the daemon is running: kontiki volume evacuate ${node}`);
  if (!deletes) return '';
  const needed = volumes.filter((volume) => {
    const record = replicaRecordOf(volume);
    return record && !volume.metadata.deletionTimestamp && !isInSyncOn(record, others);
  });
  if (needed.length > 0) {
    const why = `no other Ready node has an in-sync replica of ${listed(needed.map(claimKeyOf), 'and', namedMax)}`;
    refuse(why, `Without --delete-volumes the replicas stay on ${node}, which can then rejoin with them`);
  }
  const unknown = replicas.filter(({ handle }) => !byHandle.has(handle));
  if (unknown.length === 0) return '';
  const why = `cannot tell whether ${node} has the last replica of ${namesOf(unknown)}: the cluster that responded has no such volume`;
  return refuse(why, 'kontiki volume import creates a PVC from such a file');
}

function namesOf(replicas: readonly StoredVolume[]): string {
  const names = replicas.map(({ claim, handle }) => claim ?? handle);
  return listed(names, 'and', namedMax);
}

/** Queries with the node's own credentials, and then with the user's: a worker or a removed node has none. Returns the reason if both fail. */
export async function queryCluster(config: NodeConfig): Promise<ClusterView | string> {
  const asNode = async () => {
    const own = sourceOfNode(pathsOf(config.dataDir).kubeconfig);
    return firstResponse([own, ...otherApisOf(config).map((server) => ({ ...own, cluster: { server } }))]);
  };
  try {
    return await asNode().catch(() => firstResponse([sourceOfUser({})]));
  } catch (error) {
    const cause = error instanceof AggregateError ? error.errors[0] : error;
    return `its cluster could not be reached with this node's credentials or with yours (${errorMessage(cause)})`;
  }
}

/** URLs of other members, control-plane nodes first. Their ports are not on this disk, so this node's is assumed. */
function otherApisOf(config: NodeConfig): string[] {
  // With a damaged file, only the APIs in the kubeconfigs are queried.
  const membership = unlessDamaged(() => readMembershipFile(linuxFiles, config));
  const others = membership?.members.filter(({ nodeName }) => nodeName !== config.nodeName) ?? [];
  const sorted = others.toSorted((a, b) => Number(a.log === 'none') - Number(b.log === 'none'));
  return sorted.slice(0, nodesMax).flatMap(({ addresses }) => {
    const host = hostPortOf(addresses[0] ?? '')?.host;
    return host === undefined ? [] : [`https://${hostPort(host, config.api.port)}`];
  });
}

async function firstResponse(sources: readonly Source[]): Promise<ClusterView> {
  const done = new AbortController();
  const signal = AbortSignal.any([done.signal, AbortSignal.timeout(timeoutMs)]);
  const request = async (source: Source): Promise<ClusterView> => {
    const { client, close } = openApi({}, source);
    try {
      const volumes = await client.list(r.persistentVolumes, { signal });
      return { volumes: volumes.items, nodes: (await client.list(r.nodes, { signal })).items };
    } finally {
      close();
    }
  };
  try {
    return await Promise.any(sources.map(request));
  } finally {
    done.abort();
  }
}
