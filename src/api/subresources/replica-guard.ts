/** Makes `kubectl drain` wait while the node has the last in-sync replica of a volume. */
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import type { Node, Pod } from '../../machinery/kinds/types.ts';
import { failure } from '../../machinery/values/status.ts';
import { drainBlockers, drainBlockerText, isGuardPod, writesTo } from '../../machinery/volumes/last-replica.ts';
import { claimNamesOf } from '../../machinery/volumes/pod-claims.ts';
import type { StoreReader } from '../../store/types.ts';
import { storedList, storedObject } from '../objects/lookups.ts';
import { systemUser, type User } from '../requests/user.ts';
import { replicaCause } from './eviction-record.ts';

/** StatusError 429 if the pod must stay on its cordoned node. Controllers are exempt: they evict pods to move volumes. */
export function guardLastReplica(store: StoreReader, user: User, pod: Pod): void {
  const node = pod.spec?.nodeName;
  if (!node || user.name === systemUser.name || (!isGuardPod(pod) && claimNamesOf(pod).length === 0)) return;
  if (!storedObject<Node>(store, 'core/nodes', node)?.spec?.unschedulable) return;
  const volumes = storedList<PersistentVolume>(store, 'core/persistentvolumes');
  const concerned = isGuardPod(pod) ? volumes : volumes.filter((volume) => writesTo(pod, volume));
  const nodes = storedList<Node>(store, 'core/nodes');
  const blockers = drainBlockers(node, concerned, nodes);
  if (blockers.length === 0) return;
  const why = `Node ${drainBlockerText(node, blockers, nodes)}`;
  const fix = 'The drain continues when a replica is in sync on another Ready, uncordoned node: see kontiki volume list';
  throw failure(429, 'TooManyRequests', `Cannot evict pod. ${why}. ${fix}.`, {
    causes: [{ reason: replicaCause, message: why }],
  });
}
