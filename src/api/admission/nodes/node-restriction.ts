/**
 * NodeRestriction admission for agents (group system:nodes): an agent writes only its own Node and its pods, and creates only
 * mirror pods. It updates only volumes on its disk or migrating to it. For replicated volumes see volume-replicas.ts.
 */

import type { PersistentVolume } from '../../../machinery/kinds/kind-types.ts';
import type { KubeObject, Node, Pod } from '../../../machinery/kinds/types.ts';
import { isLabelOfNode } from '../../../machinery/nodes/node-labels.ts';
import { sameJson } from '../../../machinery/values/same-json.ts';
import { forbidden, type StatusError } from '../../../machinery/values/status.ts';
import { localVolumeOf } from '../../../machinery/volumes/local.ts';
import { moveOf } from '../../../machinery/volumes/moving.ts';
import { type ReplicaRecord, replicaNodesOf, replicaRecordOf } from '../../../machinery/volumes/replica-record.ts';
import { groupResource } from '../../objects/kind-table.ts';
import { storedObject } from '../../objects/lookups.ts';
import { nodeLeaseNamespace } from '../../objects/node-leases.ts';
import { nodeNameOf } from '../../requests/authorization.ts';
import type { User } from '../../requests/user.ts';
import type { AdmissionContext, AdmissionPlugin, AdmissionRequest } from '../types.ts';
import { admitMirrorPod } from './mirror-pods.ts';
import { isMirrored, refusalOf } from './volume-replicas.ts';

/** The API groups that agents write to. */
const groups = ['', 'coordination.k8s.io', 'storage.k8s.io'];
const verbs = { CREATE: 'create', UPDATE: 'update', DELETE: 'delete', CONNECT: 'connect to' };

/** StatusError 403 when an agent writes an object that is not its own. Runs before all other plugins. */
export const nodeRestriction: AdmissionPlugin = {
  name: 'NodeRestriction',
  // Evictions are skipped, since each ends in a deletion, which is checked.
  handles({ target: { user, resolved, subresource } }) {
    const { group } = resolved.kind;
    return nodeNameOf(user) !== undefined && groups.includes(group) && subresource !== 'eviction';
  },
  mutate: admitNodeWrite,
};

function admitNodeWrite(request: AdmissionRequest, context: AdmissionContext): void {
  const { operation, target, object, oldObject } = request;
  const { kind } = target.resolved;
  const node = nodeNameOf(target.user);
  const verb = verbs[operation];
  const written = oldObject ?? object;
  if (!written) return;
  const refuse = (why: string) => forbidden(groupResource(kind), written.metadata.name, `node "${node}" ${why}`);
  if (kind.plural === 'leases') {
    if (target.namespace !== nodeLeaseNamespace) {
      throw forbidden(groupResource(kind), target.name, `can only access leases in the "${nodeLeaseNamespace}" system namespace`);
    }
    if (target.name !== node) {
      throw forbidden(groupResource(kind), target.name, 'can only access node lease with the same name as the requesting node');
    }
  }
  if (kind.plural === 'csinodes' && target.name !== node) {
    throw forbidden(groupResource(kind), target.name, 'can only access CSINode with the same name as the requesting node');
  }
  if (operation === 'CONNECT' && kind.plural === 'nodes') {
    if (movesTo(node, written as ProxyOptions, context)) return;
    throw refuse('can only read volumes of other nodes while they are moving to it');
  }
  if (kind.plural === 'persistentvolumes') {
    const volume = written as PersistentVolume;
    if (node !== undefined && oldObject && [oldObject, object].some(isMirrored)) {
      const why = refusalOf(node, volume, object as PersistentVolume | undefined);
      if (why) throw refuse(why);
      return;
    }
    if (localVolumeOf(volume)?.node === node || moveOf(volume)?.to === node) return;
    throw refuse(`can only ${verb} volumes on its own disk`);
  }
  if (kind.plural === 'nodes') {
    if (written.metadata.name !== node) throw refuse(`is not allowed to modify node "${written.metadata.name}"`);
    if (object) admitOwnNode(object, oldObject, refuse);
  }
  if (kind.plural === 'pods' && operation === 'CREATE' && !target.subresource && node !== undefined) {
    admitMirrorPod(written as Pod, node, context);
    return;
  }
  if (kind.plural !== 'pods') return;
  const what = target.subresource === 'status' ? 'pod status for pods' : 'pods';
  if ((written as Pod).spec?.nodeName !== node) throw refuse(`can only ${verb} ${what} with spec.nodeName set to itself`);
}

type ProxyOptions = KubeObject & { path?: string };

/** Whether the path names a volume that is migrating from the target node to the requesting node. */
function movesTo(node: string | undefined, { metadata, path = '' }: ProxyOptions, { store }: AdmissionContext): boolean {
  const [, name, what, term] =
    /^\/volumes\/([a-z0-9.-]+)\/(digests|blocks|way|replica|stored|lineage)(?:\/(\d+))?$/.exec(path) ?? [];
  const volume = name && storedObject<PersistentVolume>(store, 'core/persistentvolumes', name);
  if (!volume) return false;
  if (what === 'way') return writesTo(replicaRecordOf(volume), node, Number(term), metadata.name);
  // A node dropped from the record also sends this request before it deletes its replica. The response has no volume data.
  if (what === 'replica') return node !== undefined && replicaRecordOf(volume) !== undefined;
  // Likewise for a node that still has the data after a migration.
  if (what === 'stored' || what === 'lineage') return node !== undefined && localVolumeOf(volume)?.node === metadata.name;
  const move = moveOf(volume);
  return move !== undefined && move.to === node && move.from === metadata.name;
}

/** Whether this node may write to another node's replica in this term. */
function writesTo(record: ReplicaRecord | undefined, node: string | undefined, term: number, other: string): boolean {
  return record !== undefined && record.writer === node && record.term === term && replicaNodesOf(record).includes(other);
}

/** A node may not change its own taints, or labels reserved for administrators. */
function admitOwnNode(next: Node, before: Node | undefined, refuse: (why: string) => StatusError): void {
  const [labels, former] = [next.metadata.labels ?? {}, before?.metadata.labels ?? {}];
  const changed = Object.keys({ ...labels, ...former }).filter((key) => labels[key] !== former[key] && !isLabelOfNode(key));
  const names = changed.sort().join(', ');
  if (changed.length > 0) throw refuse(`is not allowed to ${before ? 'modify labels' : 'set the following labels'}: ${names}`);
  if (!before) return;
  if (!sameJson(next.spec?.taints ?? [], before.spec?.taints ?? [])) throw refuse('is not allowed to modify taints');
  if (!sameJson(next.metadata.ownerReferences ?? [], before.metadata.ownerReferences ?? [])) {
    throw refuse('is not allowed to modify ownerReferences');
  }
}

/** StatusError 403 when an agent requests a token for a pod that it does not run. */
export function admitNodeToken(
  user: User,
  account: string,
  reference: { kind?: string; name?: string; uid?: string } | undefined,
  object: KubeObject | undefined,
): void {
  const node = nodeNameOf(user);
  if (node === undefined) return;
  const refuse = (why: string) => forbidden({ group: '', resource: 'serviceaccounts' }, account, why);
  if (reference?.kind !== 'Pod' || !reference.name || !object) throw refuse('node requested token not bound to a pod');
  if (!reference.uid) throw refuse('node requested token with a pod binding without a uid');
  if ((object as Pod).spec?.nodeName !== node) throw refuse('node requested token bound to a pod scheduled on a different node');
}
