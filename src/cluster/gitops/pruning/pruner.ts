/** The leader's pruner: executes the plan and confirmations, and reports what is left. */

import type { Logger } from '../../../lib/logging/logger.ts';
import type { Clock } from '../../../lib/time/clock.ts';
import { RecordedObjects } from '../../../machinery/helm/recorded-objects.ts';
import { inOrder } from '../../../machinery/manifests/order.ts';
import { sameJson } from '../../../machinery/values/same-json.ts';
import { listed } from '../../../machinery/values/words.ts';
import type { PruneReport } from '../../../rpc/messages/gitops.ts';
import type { ClusterStore } from '../../../store/types.ts';
import { type Inventory, inventoryRecord, nameOf, sourceName } from '../applied-sources.ts';
import type { Cluster } from '../applying.ts';
import type { RepositoryState, Survey } from '../survey.ts';
import { cascades } from './cascade.ts';
import { type Action, type Decision, isAction, planPruning } from './plan.ts';
import { planId, reportOf, waiting } from './plan-report.ts';
import { confirmationRecord, emptyReport, pruneReport, reportRecord } from './records.ts';
import { executeDecision } from './removing.ts';
import { Settling } from './settling.ts';

/** A plan reads the owners of all objects. The next one waits for this multiple of the time that it took. */
const pauseFactor = 20;
const failuresMax = 10;

export interface PrunerOptions {
  /** Decrypts the GitOps records. */
  store: ClusterStore;
  cluster: Cluster;
  /** `now` fetches all of them soon. */
  repositories: { states(): RepositoryState[]; now(): void };
  record(type: 'Normal' | 'Warning', reason: string, text: string): void;
  clock: Clock;
  logger: Logger;
}

/** A user's confirmation of one plan, and the revision of its record. */
interface PruneRequest {
  id: string;
  revision: number;
}

export class Pruner {
  readonly #options: PrunerOptions;
  readonly #settling: Settling;
  readonly #recorded = new RecordedObjects();
  #nextPlanMs = 0;
  /** Whether the next round should come soon. */
  isUrgent = false;

  constructor(options: PrunerOptions) {
    this.#options = options;
    this.#settling = new Settling(() => options.repositories.now());
  }

  async round(survey: Survey, signal: AbortSignal): Promise<void> {
    const { store, cluster, clock } = this.#options;
    const startMs = clock.monotonicMs();
    const gate = this.#settling.check(survey, startMs);
    const { value: confirmation, unchanged } = confirmationRecord.read(store);
    const request = confirmation?.state === 'requested' ? { id: confirmation.id, revision: unchanged.modRevision } : undefined;
    if (!request && startMs < this.#nextPlanMs) {
      this.isUrgent = true;
      return;
    }

    this.isUrgent = gate.isSettling && survey.sources.some(({ dropped }) => dropped.length > 0);
    const isComplete = gate.blockers.length === 0 && !gate.isSettling;
    const cascade = cascades(store.local, cluster.kinds(), survey.sources, this.#recorded);
    const plan = planPruning({ sources: survey.sources, isComplete, live: cluster.live, cascade });
    this.#nextPlanMs = startMs + pauseFactor * (clock.monotonicMs() - startMs);
    // The sources may change while Helm's records are parsed, so the next round plans again.
    if (!(await this.#recorded.endRun(signal))) {
      this.isUrgent = true;
      return;
    }

    const accepted = request && (await this.#accept(request, planId(plan, survey.clusterId), signal));
    const confirmed = accepted ? waiting(plan) : [];
    const automatic = plan.filter(isAction).filter(({ hold }) => !hold);
    const { finished, failures } = await this.#carryOut([...automatic, ...confirmed], signal);

    const rest = plan.filter((decision) => decision.action !== 'forget' && !finished.has(decision));
    await this.#store(survey.inventories, rest, signal);
    await this.#report(rest.length > 0 ? reportOf(rest, survey, gate, failures) : emptyReport, signal);
    if (!accepted) return;

    const pruned = confirmed.filter((action) => finished.has(action)).length;
    await confirmationRecord.write(store, { id: accepted.id, state: 'done', pruned, failures }, signal, accepted.revision);
  }

  /** Undefined if the request is for another plan, or was withdrawn. It is consumed either way, so it never applies to a later plan. */
  async #accept({ id, revision }: PruneRequest, currentId: string, signal: AbortSignal): Promise<PruneRequest | undefined> {
    const state = id === currentId ? 'running' : 'outdated';
    const written = await confirmationRecord.write(this.#options.store, { id, state }, signal, revision);
    return state === 'running' && written !== undefined ? { id, revision: written } : undefined;
  }

  async #carryOut(actions: readonly Action[], signal: AbortSignal): Promise<{ finished: Set<Decision>; failures: string[] }> {
    const { cluster, logger, record } = this.#options;
    const finished = new Set<Decision>();
    const failures: string[] = [];
    const pruned: string[] = [];
    // Objects are deleted in reverse apply order, so a Namespace is last.
    for (const { action } of inOrder(actions.map((action) => ({ object: action.live, action }))).reverse()) {
      const outcome = await executeDecision(action, cluster, logger, signal);
      if (typeof outcome === 'object') failures.push(outcome.failure);
      else finished.add(action);
      const part = action.action === 'release' ? "the manifest's fields of " : '';
      if (outcome === 'done') pruned.push(part + nameOf(action.object));
    }
    if (pruned.length > 0) record('Normal', 'ManifestsPruned', `pruned ${listed(pruned)}`);
    return { finished, failures: failures.slice(0, failuresMax) };
  }

  async #store(inventories: readonly Inventory[], rest: readonly Decision[], signal: AbortSignal): Promise<void> {
    const { store, record } = this.#options;
    const bySource = Map.groupBy(rest, ({ source }) => source.id);
    for (const { source, revision } of inventories) {
      const dropped = (bySource.get(source.id) ?? []).map(({ object }) => object);
      if (sameJson(dropped, source.dropped)) continue;

      const isFinished = source.version === '' && source.objects.length + dropped.length === 0;
      const written = await inventoryRecord(source.id).write(
        store,
        isFinished ? undefined : { ...source, dropped },
        signal,
        revision,
      );
      if (isFinished && written !== undefined)
        record('Normal', 'ManifestsRemoved', `${sourceName(source.id)} was removed, and has no objects left to prune`);
    }
  }

  async #report(report: PruneReport, signal: AbortSignal): Promise<void> {
    const { store, record } = this.#options;
    const before = pruneReport(store);
    if (sameJson(report, before)) return;
    await reportRecord.write(store, report.pending.length > 0 ? report : undefined, signal);
    const errorOf = ({ blockers, failures }: PruneReport) => blockers[0] ?? failures[0];
    if (errorOf(report) !== undefined && errorOf(report) !== errorOf(before)) {
      record('Warning', 'ManifestsNotPruned', `removed objects have not been pruned: ${errorOf(report)}`);
    } else if (report.id !== '' && report.id !== before.id) {
      const objects = report.pending.filter(({ action }) => action !== 'stay').map(({ object }) => object);
      record('Warning', 'ManifestsNotPruned', `waiting for kontiki manifests prune: ${listed(objects)}`);
    }
  }
}
