/** The leader applies former-nodes.ts. */
import type { Api } from '../../../api/types.ts';
import { nodes } from '../../../machinery/resources/resources.ts';
import { sameJson } from '../../../machinery/values/same-json.ts';
import { isReason } from '../../../machinery/values/status.ts';
import type { Handlers } from '../../../rpc/table.ts';
import { type PartContext, Reconciler, records } from '../../part.ts';
import type { StateReplica } from '../../state/state-replica.ts';
import { nodePrefix } from './force-new-cluster.ts';
import { formerNodesRecord, planFormerNodes } from './former-nodes.ts';

const retryMs = 10_000;

export function formerNodesPart(node: PartContext & { state: StateReplica; api: Api }) {
  const { clock, logger } = node;
  const store = node.state.cluster;
  const client = node.api.client();

  async function reconcile(signal: AbortSignal): Promise<void> {
    const { value: record, unchanged } = formerNodesRecord.read(store);
    if (!record) return;
    if (record.awaited === undefined && !record.absent.some(({ name }) => store.get(nodePrefix + name))) return;

    const { changed, next } = planFormerNodes(record, (await client.list(nodes, { signal })).items);
    for (const one of changed) await client.update(nodes, one, { signal });
    if (!sameJson(next, record)) await formerNodesRecord.write(store, next, signal, unchanged.modRevision);
  }

  // The write that caused a conflict also causes the next run.
  const failure = (error: unknown) =>
    logger[isReason(error, 'Conflict') ? 'debug' : 'warn']({ error }, 'failed to restore the labels and taints of a node');
  const watch = [records(store, nodePrefix, formerNodesRecord.key)];
  // The record exists from the cluster's first start, or never.
  node.whileLeading(() =>
    formerNodesRecord.get(store)
      ? [new Reconciler({ name: 'former nodes', clock, logger, intervalMs: retryMs, watch, reconcile, failure })]
      : [],
  );

  const handlers: Handlers<'POST /restore/nodes'> = {
    'POST /restore/nodes': async ({ awaited }, signal) => {
      if (awaited)
        await formerNodesRecord.update(store, (record) => (record.awaited ? { ...record, awaited } : undefined), signal);
      return formerNodesRecord.get(store) ?? { absent: [], successors: {} };
    },
  };
  return { handlers };
}
