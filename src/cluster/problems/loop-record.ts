/** Each node's failing loops. A node without any has no record. */
import { NodeError } from '../../lib/node-error.ts';
import { failuresMax, type LoopFailure, type NodeLoopFailure } from '../../machinery/diagnosis/failing-loops.ts';
import type { NodeHealth } from '../../machinery/nodes/node-health.ts';
import { nodeNameKey } from '../../records/cluster-records.ts';
import { RecordSet } from '../../records/record.ts';
import type { LoopFailureReport } from '../../rpc/messages/alerts.ts';
import type { ClusterStore, StoreReader } from '../../store/types.ts';

const records = new RecordSet<LoopFailureReport>('/kontiki/failing-loops/');

/** A dead node cannot withdraw its record, and a release that it was rolled back to knows none. */
export function failingLoopsIn(store: Pick<StoreReader, 'list'>, health: Pick<NodeHealth, 'get'>): NodeLoopFailure[] {
  return records.list(store).flatMap(({ nodeName, incarnation, failures }) => {
    const view = health.get(nodeName);
    if (view?.incarnation !== incarnation || view.verdict === 'dead') return [];
    return failures.map((failure) => ({ ...failure, node: nodeName }));
  });
}

/** Also deletes the records of removed nodes. */
export async function storeFailingLoops(store: ClusterStore, report: LoopFailureReport, signal: AbortSignal): Promise<void> {
  const { nodeName, incarnation, failures } = report;
  if (!Array.isArray(failures) || failures.length > failuresMax || !failures.every(isFailure))
    throw new NodeError('MemberRefused', 'the report of failing loops is malformed');

  await store.barrier(signal);
  const isObsolete = (name: string) => (name === nodeName ? failures.length === 0 : !store.get(nodeNameKey(name)));
  const operations = [...records.byId(store).keys()].filter(isObsolete).map((name) => records.at(name).delete());
  if (failures.length > 0) operations.push(records.at(nodeName).put({ nodeName, incarnation, failures }));
  if (operations.length > 0) await store.write({ conditions: [], operations }, signal);
}

function isFailure(failure: LoopFailure | null): boolean {
  const { loop, error, key = '', object = {} } = failure ?? {};
  return [loop, error, key, ...Object.values(object ?? [null])].every((text) => typeof text === 'string');
}
