/** The leader's controller for HelmCharts. Only the deletion of a HelmChart uninstalls its release (docs/adr/0051-real-gitops-programs.md). */

import { servesHelmCharts } from '../../../api/helm-chart-access.ts';
import { objectInput } from '../../../api/objects/guarded-objects.ts';
import { errorCode, errorMessage } from '../../../lib/errors.ts';
import { NodeError } from '../../../lib/node-error.ts';
import type { CrashGuard } from '../../../lib/process/crash-guard.ts';
import { reasonText, redacted } from '../../../lib/text/reason-text.ts';
import { Backoff } from '../../../lib/time/backoff.ts';
import type { Clock } from '../../../lib/time/clock.ts';
import { type HelmChart, helmCharts, helmGroup, helmWarnings, targetNamespaceOf } from '../../../machinery/helm/helm-charts.ts';
import { sameJson } from '../../../machinery/values/same-json.ts';
import { ifFound, isReason } from '../../../machinery/values/status.ts';
import { Reconciler, records } from '../../part.ts';
import type { Referenced } from './commands.ts';
import { type HelmContext, ReleaseOperations } from './operations.ts';
import { isManaged, isSameRelease, managedBy, ownerAmong, self, unmanaged } from './ownership.ts';
import { referencesOf } from './references.ts';
import { historyOf } from './releases.ts';

/** A change of a referenced Secret is noticed after this time. */
const roundMs = 10_000;
/** Exponential backoff after a failure. A change is tried at once. */
const retryMsMin = 10_000;
const retryMsMax = 300_000;
/** The limit on concurrent Helm runs. */
const runsMax = 2;
const messageLengthMax = 1_000;

const prefix = `/registry/${helmGroup}/`;
const finalizer = 'kontiki.io/helm-release';

class HelmFailure extends Error {
  readonly eventText: string;

  constructor(message: string, eventText: string) {
    super(message);
    this.eventText = eventText;
  }
}

export interface HelmControllerOptions extends HelmContext {
  clock: Clock;
  crashGuard: CrashGuard;
  /** Then releases stay as they are, also if their HelmChart is deleted. */
  isDisabled?: () => boolean;
}

export class HelmController extends Reconciler {
  readonly #options: HelmControllerOptions;
  /** Both are keyed by the UID of the HelmChart. */
  readonly #runs = new Map<string, Promise<void>>();
  readonly #failures = new Map<string, { attempt: string; againMs: number; backoff: Backoff }>();

  constructor(options: HelmControllerOptions) {
    super({
      ...options,
      name: 'HelmCharts',
      intervalMs: roundMs,
      watch: [records(options.store, prefix)],
      reconcile: (signal) => this.#round(signal),
      failure: 'failed to sync HelmCharts; retrying',
    });
    this.#options = options;
  }

  /** Kills Helm. The next leader resumes its work. */
  override async stop(): Promise<void> {
    await super.stop();
    await Promise.all(this.#runs.values());
  }

  async #round(signal: AbortSignal): Promise<void> {
    const { client, store, logger } = this.#options;
    if (store.list(prefix, { limit: 1 }).records.length === 0) return;
    // A run that ends during the list may have written a newer status.
    const running = new Set(this.#runs.keys());
    const { items } = await client.list(helmCharts, { signal });
    for (const uid of this.#failures.keys()) if (!items.some(({ metadata }) => metadata.uid === uid)) this.#failures.delete(uid);
    const errors: unknown[] = [];
    for (const chart of items.filter(({ metadata }) => !running.has(metadata.uid ?? ''))) {
      try {
        await this.#guarded(chart, () => this.#sync(chart, items, signal));
      } catch (error) {
        signal.throwIfAborted();
        // A change of the chart starts another round.
        if (isReason(error, 'Conflict') || isReason(error, 'NotFound')) continue;
        logger.warn({ error, chart: chart.metadata.name }, 'failed to sync a HelmChart; retrying');
        errors.push(new Error(`HelmChart ${chart.metadata.namespace}/${chart.metadata.name}`, { cause: error }));
      }
    }
    if (errors.length > 0) throw errors[0];
  }

  /** Does nothing for a chart that the daemon has crashed on, so its release stays as it is. */
  async #guarded({ metadata }: HelmChart, work: () => Promise<void>): Promise<void> {
    const { store, crashGuard } = this.#options;
    const record = store.get(`${prefix}${helmCharts.resource}/${metadata.namespace}/${metadata.name}`);
    if (!record) return work();

    const input = objectInput(record);
    if (!crashGuard.isSkipped(input)) await crashGuard.run(input, work);
  }

  async #sync(chart: HelmChart, all: readonly HelmChart[], signal: AbortSignal): Promise<void> {
    const { client, store } = this.#options;
    const { annotations = {}, finalizers = [], deletionTimestamp } = chart.metadata;
    const isClaimed = finalizers.includes(finalizer);
    const isServed = servesHelmCharts(store) && !this.#options.isDisabled?.();
    if (!isServed || !isManaged(chart)) {
      if (isClaimed) return this.#claim(chart, false, signal);
      const why = `remove the annotation ${unmanaged in annotations ? unmanaged : managedBy} to have Kontiki install this chart`;
      // Never overwrite a status that another controller has written.
      if (isServed && !chart.status) await this.#report(chart, 'Unmanaged', why, undefined, signal);
      return;
    }
    if (deletionTimestamp) return void (isClaimed && this.#run(chart, 'uninstall', signal, () => this.#uninstall(chart, signal)));
    if (!isClaimed) return this.#claim(chart, true, signal);
    let referenced: Referenced;
    try {
      await this.#refuseDuplicate(chart, all, signal);
      referenced = await referencesOf(client, chart, signal);
    } catch (error) {
      if (errorCode(error) !== 'InvalidConfig' && !isReason(error, 'NotFound')) throw error;
      return this.#report(chart, 'Failed', errorMessage(error), undefined, signal);
    }
    const { configHash, config } = referenced;
    const state = chart.status?.configHash === configHash ? chart.status.conditions?.[0]?.reason : undefined;
    if (state === 'Deployed' || state === 'Aborted') return;
    this.#run(chart, configHash, signal, async () => {
      const { events } = this.#options;
      if (state === undefined) {
        for (const text of [chart.spec, config].flatMap((spec) => helmWarnings(spec)))
          events.record(chart, 'Warning', 'FieldIgnored', text);
        await this.#report(chart, 'Installing', 'Helm is running', configHash, signal);
      }
      const release = new ReleaseOperations(this.#options, chart, signal);
      const history = await release.history();
      try {
        await release.deploy(referenced, history);
      } catch (error) {
        // A chart that cannot be downloaded leaves no failed release, and is retried with any policy.
        const isAborted =
          (config.failurePolicy ?? chart.spec?.failurePolicy) === 'abort' &&
          (await release.history())[0]?.revision !== history[0]?.revision;
        // Users who may read neither Secrets nor HelmCharts can read Events.
        const secrets = await referenced.secretTexts();
        const inline = errorCode(error) === 'ProgramFailed' ? await referenced.inlineTexts() : [];
        const message = redacted(errorMessage(error), secrets);
        const eventText = redacted(errorMessage(error), [...secrets, ...inline]);
        if (!isAborted) throw new HelmFailure(message, eventText);
        return this.#report(chart, 'Aborted', message, configHash, signal, eventText);
      }
      await this.#report(chart, 'Deployed', `the release is deployed in ${targetNamespaceOf(chart)}`, configHash, signal);
    });
  }

  /** Starts `work` unless the concurrency limit is reached, or the same attempt has failed recently. */
  #run(chart: HelmChart, attempt: string, signal: AbortSignal, work: () => Promise<void>): void {
    const { clock, logger } = this.#options;
    const { uid = '', name } = chart.metadata;
    const last = this.#failures.get(uid);
    const failure = last?.attempt === attempt ? last : undefined;
    if (this.#runs.size >= runsMax || clock.monotonicMs() < (failure?.againMs ?? 0)) return;
    const run = this.#guarded(chart, work)
      .catch((error: unknown) => {
        const backoff = failure?.backoff ?? new Backoff(retryMsMin, retryMsMax);
        this.#failures.set(uid, { attempt, againMs: clock.monotonicMs() + backoff.nextMs(), backoff });
        // Helm's message may quote values, so it is not logged.
        const eventText = error instanceof HelmFailure ? error.eventText : undefined;
        return signal.aborted ? undefined : this.#report(chart, 'Failed', errorMessage(error), attempt, signal, eventText);
      })
      .catch((error: unknown) => logger.warn({ error, chart: name }, 'failed to update the status of a HelmChart; retrying'))
      .finally(() => {
        this.#runs.delete(uid);
        this.now();
      });
    this.#runs.set(uid, run);
  }

  async #refuseDuplicate(chart: HelmChart, all: readonly HelmChart[], signal: AbortSignal): Promise<void> {
    const rivals = all.filter((one) => isSameRelease(one, chart) && isManaged(one));
    if (rivals.length < 2) return;

    const [latest] = await historyOf(this.#options.client, chart, signal);
    const owner = ownerAmong(rivals, latest?.owner);
    if (owner === chart) return;
    const fix = 'delete or prune that one, and this one takes over the release with its data';
    throw new NodeError('InvalidConfig', `the HelmChart in ${owner?.metadata.namespace} installs the same release: ${fix}`);
  }

  async #uninstall(chart: HelmChart, signal: AbortSignal): Promise<void> {
    const { client } = this.#options;
    const { name, namespace } = chart.metadata;
    await new ReleaseOperations(this.#options, chart, signal).uninstall();
    // Another chart may have failed because of this release's objects.
    this.#failures.clear();

    const current = await ifFound(client.get(helmCharts, name, { namespace: namespace ?? '', signal }));
    if (current && current.metadata.uid === chart.metadata.uid) await this.#claim(current, false, signal);
  }

  async #claim({ metadata }: HelmChart, isOurs: boolean, signal: AbortSignal): Promise<void> {
    const { name, namespace = '', resourceVersion, annotations = {} } = metadata;
    const finalizers = [...(metadata.finalizers ?? []).filter((one) => one !== finalizer), ...(isOurs ? [finalizer] : [])];
    const mark = isOurs || annotations[managedBy] === self ? { annotations: { [managedBy]: isOurs ? self : null } } : {};
    const patch = { metadata: { resourceVersion, finalizers, ...mark } };
    await this.#options.client.patch(helmCharts, name, 'merge', patch, { namespace, signal });
  }

  async #report(
    chart: HelmChart,
    reason: string,
    text: string,
    hash: string | undefined,
    signal: AbortSignal,
    eventText = text,
  ): Promise<void> {
    const { client, events } = this.#options;
    const message = reasonText(text, messageLengthMax);
    const isFailed = reason === 'Failed' || reason === 'Aborted';
    const condition = (type: string, holds: boolean) => ({ type, status: holds ? 'True' : 'False', reason, message });
    const conditions = [condition('Ready', reason === 'Deployed'), condition('Failed', isFailed)];
    const status = { configHash: hash ?? '', conditions };
    if (sameJson(status, chart.status)) return;
    const { name, namespace, uid } = chart.metadata;
    const patch = { metadata: { uid }, status };
    await ifFound(client.patch(helmCharts, name, 'merge', patch, { namespace, subresource: 'status', signal }));
    if (reason !== 'Installing')
      events.record(chart, reason === 'Deployed' ? 'Normal' : 'Warning', reason, reasonText(eventText, messageLengthMax));
  }
}
