/** Stores what a daemon reports about its host, and tells it when to reboot. */

import { NodeError } from '../../lib/node-error.ts';
import { cutText } from '../../lib/text/cut-text.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import { nodeNameKey } from '../../records/cluster-records.ts';
import type { HostOrder, HostReport } from '../../rpc/messages/reboot.ts';
import type { ClusterStore } from '../../store/types.ts';
import { hostRecords, type RebootRecord, rebootRecord, type Turn } from '../reboot-record.ts';
import { shutdownObstacle } from './obstacles.ts';
import { type RebootSources, readView } from './view.ts';

const textMax = 300;

export async function exchangeHostReport(sources: RebootSources, given: HostReport, signal: AbortSignal): Promise<HostOrder> {
  const { store } = sources;
  const report = validated(given);
  await store.barrier(signal);
  await storeReport(store, report, signal);

  const isDue = turnOf(rebootRecord.get(store), report) !== undefined;
  const endBoot = isDue ? await takeOrder(sources, report, signal) : undefined;
  return { endBoot, isDue, hasWindow: sources.window() !== undefined };
}

/** The turn in which this boot is to end. A node whose response was lost gets its order again. */
function turnOf(record: RebootRecord | undefined, { nodeName, facts }: HostReport): Turn | undefined {
  const { turn, failure, request } = record ?? {};
  if (failure || turn?.name !== nodeName || turn.bootId !== facts.bootId) return undefined;
  return turn.phase === 'rebooting' || (turn.phase === 'drained' && request !== 'cancel') ? turn : undefined;
}

/** The cluster is checked again at the last moment: another node may have failed since the drain. */
async function takeOrder(sources: RebootSources, report: HostReport, signal: AbortSignal): Promise<string | undefined> {
  const { store } = sources;
  const view = await readView(sources, signal);
  const { value: record, unchanged } = rebootRecord.read(store);
  const turn = turnOf(record, report);
  const node = view.members.find(({ id }) => id === turn?.id);
  if (!record || !turn || !node || shutdownObstacle(node, view)) return undefined;
  if (turn.phase === 'rebooting') return turn.bootId;

  // Only this write lets a node go down, so a cancellation either precedes it or waits for the node.
  const operations = [rebootRecord.put({ ...record, turn: { ...turn, phase: 'rebooting', sinceMs: sources.clock.wallMs() } })];
  return (await store.write({ conditions: [unchanged], operations }, signal)).ok ? turn.bootId : undefined;
}

/** Also deletes the reports of removed nodes. */
async function storeReport(store: ClusterStore, report: HostReport, signal: AbortSignal): Promise<void> {
  const own = hostRecords.at(report.nodeName);
  if (sameJson(own.get(store), report)) return;
  const removed = [...hostRecords.byId(store).keys()].filter((name) => name !== report.nodeName && !store.get(nodeNameKey(name)));
  const operations = [own.put(report), ...removed.map((name) => hostRecords.at(name).delete())];
  await store.write({ conditions: [], operations }, signal);
}

function validated({ nodeName, incarnation, facts }: HostReport): HostReport {
  const { bootId, refusal, needsReboot } = facts ?? {};
  const hasTexts = [nodeName, bootId, refusal ?? ''].every((text) => typeof text === 'string');
  if (!hasTexts || !bootId || bootId.length > textMax || !Number.isInteger(incarnation))
    throw new NodeError('MemberRefused', 'the report of the host is malformed');
  const known = { bootId, ...(refusal && { refusal: cutText(refusal, textMax) }), ...(needsReboot === true && { needsReboot }) };
  return { nodeName, incarnation, facts: known };
}
