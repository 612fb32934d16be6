/** The calls that plan, start and change reboots. src/rpc/table.ts says who may make them. */

import { NodeError } from '../../lib/node-error.ts';
import { windowOpening } from '../../machinery/settings/reboot-window.ts';
import type { PlannedReboot, RebootAction, RebootChange } from '../../rpc/messages/reboot.ts';
import type { FindMakers, Handlers } from '../../rpc/table.ts';
import { hostFactsOf, hostRecords, type RebootRecord, rebootRecord, reportOf } from '../reboot-record.ts';
import { turnHolder } from '../turns.ts';
import { type ClusterView, isOnlyNode, planningObstacle, type RebootNode, rebootOrder } from './obstacles.ts';
import { targetOf } from './plan.ts';
import { type RebootSources, readView } from './view.ts';

/** Each simulation reads the whole cluster. The plan lists further nodes without their effects. */
const simulatedMax = 20;

const refusal = (message: string) => new NodeError('RebootRefused', message);

export function rebootHandlers(sources: RebootSources): Handlers<'GET /reboot' | `POST /reboot${'' | '/plan' | '/change'}`> {
  const { store, health, clock } = sources;

  /** `obstacle` is undefined if all these nodes can be rebooted. */
  async function check(names: readonly string[] | 'all', signal: AbortSignal) {
    await store.barrier(signal);
    const { busy, unchanged } = turnHolder(store);
    const view = await readView(sources, signal);
    const nodes = rebootOrder(selected(names, view));
    const refusals = new Set(nodes.flatMap((node) => planningObstacle(node, view) ?? []));
    const refused =
      refusals.size > 0 ? `nothing was rebooted:\n  ${[...refusals].slice(0, simulatedMax).join('\n  ')}` : undefined;
    return { view, nodes, unchanged, obstacle: busy ?? refused };
  }

  async function actionOf(makers: FindMakers | undefined): Promise<RebootAction> {
    return { by: (await makers?.())?.at(-1) ?? 'root on a node', atMs: clock.wallMs() };
  }

  async function effectsOf(node: RebootNode, view: ClusterView, signal: AbortSignal): Promise<string[]> {
    if (node.isWitness) return ['all workloads would keep running: a witness has no pods'];
    return (await sources.whatIf(isOnlyNode(node, view) ? 'fails' : 'drain', node.name, signal)).effects;
  }

  return {
    async 'GET /reboot'(_request, signal) {
      await store.barrier(signal);
      const record = rebootRecord.get(store);
      const reboot = record ? reportOf(record) : null;
      const setting = sources.window();
      if (!setting) return { reboot };

      const needy = [...hostRecords.byId(store).keys()].filter((name) => hostFactsOf(store, health, name)?.needsReboot);
      return { reboot, window: { setting, isOpen: windowOpening(setting, clock.wallMs()) !== undefined, needy } };
    },
    async 'POST /reboot/plan'({ names, isDryRun }, signal) {
      const { view, nodes, obstacle } = await check(names, signal);
      if (obstacle && !isDryRun) throw refusal(obstacle);
      const plan: PlannedReboot[] = [];
      for (const node of nodes)
        plan.push({ node: node.name, effects: plan.length < simulatedMax ? await effectsOf(node, view, signal) : [] });
      return { plan, refusal: obstacle };
    },
    async 'POST /reboot'({ names }, signal, _caller, makers) {
      const started = await actionOf(makers);
      const { nodes, unchanged, obstacle } = await check(names, signal);
      if (obstacle) throw refusal(obstacle);
      const record = { id: sources.newId(), started, left: nodes.flatMap(targetOf), done: [] };
      const { ok } = await store.write({ conditions: unchanged, operations: [rebootRecord.put(record)] }, signal);
      if (!ok) throw refusal('an upgrade or other reboots have just been started');
      return { reboot: reportOf(record) };
    },
    async 'POST /reboot/change'({ change }, signal, _caller, makers) {
      const requested = change === 'resume' ? undefined : await actionOf(makers);
      await store.barrier(signal);
      const update = (record: RebootRecord) =>
        record.endedMs === undefined ? { ...changed(record, change), requested } : undefined;
      const record = (await rebootRecord.update(store, update, signal)) && rebootRecord.get(store);
      if (!record) throw refusal('no reboots are in progress');
      return { reboot: reportOf(record) };
    },
  };
}

function selected(names: readonly string[] | 'all', { members }: ClusterView): readonly RebootNode[] {
  if (names === 'all') return members;
  if (!Array.isArray(names) || names.length === 0) throw refusal('no node specified');
  return [...new Set(names)].map((name) => {
    const node = members.find((member) => member.name === name);
    if (!node) throw new NodeError('NoSuchMember', `no member is named ${name}; see: kontiki member list`);
    return node;
  });
}

export function changed(record: RebootRecord, change: RebootChange): RebootRecord {
  if (change === 'cancel') return { ...record, request: change };
  if (record.request === 'cancel') throw refusal('the reboots are being cancelled');
  if (change === 'pause') return { ...record, request: change };
  if (change !== 'resume') throw refusal('the change must be pause, resume or cancel');

  // The administrator accepts the pods that have stopped the reboots.
  const { turn, failure } = record;
  const resumed = failure && turn?.phase === 'recovering' ? { ...turn, before: {} } : turn;
  return { ...record, turn: resumed, request: undefined, failure: undefined };
}
