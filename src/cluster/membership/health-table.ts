/**
 * Implements NodeHealth from the peer thread's reports: the last view of each node, and whether its silence is expected
 * (planned-restart.ts).
 */
import type { NodeHealth, NodeHealthView } from '../../machinery/nodes/node-health.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import type { PlannedRestart } from './planned-restart.ts';

export class HealthTable implements NodeHealth {
  readonly #plannedRestartOf: (nodeName: string, lastIncarnation: number | undefined) => PlannedRestart | undefined;
  #views = new Map<string, NodeHealthView>();
  #hasLowDisk = false;
  /** Node health as the peer thread reports it. */
  #reported = new Map<string, NodeHealthView>();
  readonly #listeners = new Set<(view: NodeHealthView) => void>();
  readonly #followers = new Set<(views: NodeHealthView[]) => void>();

  /** `lastIncarnation`: see plannedRestartOf. */
  constructor(plannedRestartOf: (nodeName: string, lastIncarnation: number | undefined) => PlannedRestart | undefined) {
    this.#plannedRestartOf = plannedRestartOf;
  }

  /** Takes the complete table and reports changes to the listeners. */
  update(reported: NodeHealthView[]): void {
    const before = this.#views;
    this.#reported = new Map(reported.map((view) => [view.nodeName, view]));
    const views = reported.map((view) => withoutExpected(view, this.#plannedRestartOf(view.nodeName, view.incarnation)));
    this.#views = new Map(views.map((view) => [view.nodeName, view]));
    this.#hasLowDisk = views.some(({ diskLow }) => diskLow);
    for (const view of views) {
      const previous = before.get(view.nodeName);
      const same =
        previous?.verdict === view.verdict && previous.agentReady === view.agentReady && previous.fenced === view.fenced;
      if (same) continue;
      for (const listener of this.#listeners) listener(view);
    }
    for (const follower of this.#followers) follower(views);
  }

  /**
   * Calls `follower` with the complete table after each update, unless that only brings further heartbeats of live nodes: these
   * would wake the controller thread every second. Returns the unsubscribe function.
   */
  onUpdate(follower: (views: NodeHealthView[]) => void): () => void {
    let last: NodeHealthView[] | undefined;
    const onViews = (views: NodeHealthView[]) => {
      const current = views.map(withoutTimings);
      if (sameJson(current, last)) return;
      follower(views);
      last = current;
    };

    this.#followers.add(onViews);
    return () => void this.#followers.delete(onViews);
  }

  /** Whether any node's disk is nearly full. */
  get hasLowDisk(): boolean {
    return this.#hasLowDisk;
  }

  get(nodeName: string): NodeHealthView | undefined {
    return this.#views.get(nodeName);
  }

  /**
   * Why the node's API is not serving; undefined if it is, or if the node is unknown. The API serves shortly before the agent is
   * ready.
   */
  apiState(nodeName: string): 'lost' | 'restarts' | undefined {
    const view = this.#reported.get(nodeName);
    const announced = this.#plannedRestartOf(nodeName, view?.incarnation);
    const restart = announced?.seemsOver ? undefined : announced;
    if (view?.verdict === 'dead' && (!restart || isBack(view, restart))) return 'lost';
    return restart || (view && !view.agentReady) ? 'restarts' : undefined;
  }

  list(): NodeHealthView[] {
    return [...this.#views.values()];
  }

  onChange(listener: (view: NodeHealthView) => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }
}

/** Clears what each heartbeat of a live node changes. */
const withoutTimings = (view: NodeHealthView): NodeHealthView =>
  view.verdict === 'alive' ? { ...view, lastHeartbeatMs: 0, syncMs: 0 } : view;

/**
 * Masks what a planned restart explains. During one, the node does not count as dead or fenced, because its containers keep
 * running, nor its agent as silent. When it is back, its agent still has to start.
 */
function withoutExpected(view: NodeHealthView, restart: PlannedRestart | undefined): NodeHealthView {
  if (!restart) return view;
  if (view.verdict !== 'dead') return restart.seemsOver ? view : { ...view, agentReady: true };
  // Until it has a lease, its lease guard still lets its pods run (src/peer/downtime.ts).
  if (isBack(view, restart) && (view.isWitness || view.leaseMs !== 0)) return view;
  const { fenced: _fenced, fencedAtMs: _fencedAtMs, ...rest } = view;
  return restart.seemsOver ? rest : { ...rest, verdict: 'suspect', agentReady: true };
}

const isBack = ({ incarnation }: NodeHealthView, restart: PlannedRestart) =>
  incarnation !== undefined && incarnation > restart.incarnation;
