/** Keeps the role label on the Nodes of the control plane. The leader does it, because a node may not choose its own role. */

import type { Client } from '../../machinery/client/client.ts';
import { roleLabelPatch } from '../../machinery/nodes/node-role.ts';
import { nodes } from '../../machinery/resources/resources.ts';
import { unless } from '../../machinery/values/status.ts';
import { memberPrefix } from '../../records/cluster-records.ts';
import { membersIn } from '../../records/recorded-members.ts';
import { Reconciler, records } from '../part.ts';
import type { MembershipTaskOptions } from './leader.ts';

const nodePrefix = '/registry/core/nodes/';
const retryMs = 30_000;

export function roleLabels({ store, clock, logger }: MembershipTaskOptions, client: Client): Reconciler {
  /** The pairs of Node revision and role that were checked, so that a change of one Node reads only that. */
  let checked = new Set<string>();

  async function reconcile(signal: AbortSignal): Promise<void> {
    const current = new Set<string>();
    for (const { nodeName, log = 'held' } of membersIn(store)) {
      const stored = store.get(nodePrefix + nodeName);
      if (!stored) continue;

      const state = `${nodeName} ${stored.modRevision} ${log}`;
      if (!checked.has(state)) await unless('NotFound', label(nodeName, log === 'held', signal));
      current.add(state);
    }
    checked = current;
  }

  async function label(name: string, isControlPlane: boolean, signal: AbortSignal): Promise<void> {
    const patch = roleLabelPatch(await client.get(nodes, name, { signal }), isControlPlane);
    if (patch) await client.patch(nodes, name, 'merge', patch, { signal });
  }

  const watch = [records(store.local, memberPrefix, nodePrefix)];
  return new Reconciler({
    name: 'role labels',
    clock,
    logger,
    intervalMs: retryMs,
    watch,
    reconcile,
    failure: 'failed to set a role label; retrying',
  });
}
