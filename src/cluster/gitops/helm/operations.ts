/** Installs, upgrades and uninstalls a release, without deleting data that another HelmChart wants. */
import { errorCode } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logging/logger.ts';
import { NodeError } from '../../../lib/node-error.ts';
import { destroy } from '../../../lib/removal.ts';
import type { Clock } from '../../../lib/time/clock.ts';
import type { Client } from '../../../machinery/client/client.ts';
import type { EventRecorder } from '../../../machinery/client/events.ts';
import { type HelmChart, helmCharts, targetNamespaceOf } from '../../../machinery/helm/helm-charts.ts';
import { withRecordedObjects } from '../../../machinery/helm/recorded-objects.ts';
import { manifestOutliner, type Outline, outlinesIn, resourcePolicy } from '../../../machinery/helm/release-outlines.ts';
import type { KubeObject } from '../../../machinery/kinds/types.ts';
import { type Pacer, pacerOf } from '../../../machinery/manifests/pacer.ts';
import type { KindDefinition } from '../../../machinery/resources/kind.ts';
import { persistentVolumeClaims } from '../../../machinery/resources/resources.ts';
import { ifFound, isReason } from '../../../machinery/values/status.ts';
import type { StoreReader } from '../../../store/types.ts';
import type { Sandbox } from '../linux/sandbox.ts';
import { chartJob, type Referenced, uninstallJob } from './commands.ts';
import { isManaged, isSameRelease, remainingBeside } from './ownership.ts';
import { referencesOf } from './references.ts';
import { kindOf, liveObjects, recordedObjects, storedCharts } from './release-objects.ts';
import {
  forgetObjects,
  historyOf,
  isFailedInstall,
  markFailed,
  nextLabels,
  type Release,
  requireTrustedRecords,
  trimFailedInstalls,
} from './releases.ts';
import { declares, describes, needs, takesData, type Wants } from './shared-data.ts';

/** Helm adopts an existing object only if these annotations name its release. */
const releaseName = 'meta.helm.sh/release-name';
const releaseNamespace = 'meta.helm.sh/release-namespace';

export interface HelmContext {
  client: Client;
  store: StoreReader;
  kinds(): readonly KindDefinition[];
  sandbox: Sandbox;
  /** Returns an administrator's kubeconfig for this node's API server. */
  kubeconfig(): Promise<string>;
  events: Pick<EventRecorder, 'record'>;
  clock: Clock;
  logger: Logger;
}

interface Shared {
  live: KubeObject;
  by: Wants;
}

export class ReleaseOperations {
  readonly #context: HelmContext;
  readonly #chart: HelmChart;
  readonly #signal: AbortSignal;
  readonly #pacer: Pacer;

  constructor(context: HelmContext, chart: HelmChart, signal: AbortSignal) {
    this.#context = context;
    this.#chart = chart;
    this.#signal = signal;
    this.#pacer = pacerOf(context.clock, signal);
  }

  /** The latest revision first. */
  history(): Promise<Release[]> {
    return historyOf(this.#context.client, this.#chart, this.#signal);
  }

  async deploy(referenced: Referenced, history: readonly Release[]): Promise<void> {
    const { client, sandbox, kubeconfig } = this.#context;
    const chart = this.#chart;
    const [latest] = history;
    requireTrustedRecords(chart, history);
    if (latest?.isInterrupted) await markFailed(client, chart, latest, this.#pacer, this.#signal);

    const verb = isFailedInstall(history) ? 'install' : 'upgrade';
    const job = chartJob(verb, chart, referenced, await kubeconfig(), nextLabels(chart, latest));
    const run = () => sandbox(job, this.#signal);
    if (latest && verb === 'upgrade') return this.#upgrade(history, run);

    await this.#refuseTerminatingClaims();
    await trimFailedInstalls(client, chart, history, this.#signal);
    await run();
  }

  async uninstall(): Promise<void> {
    const { client, store, sandbox, kubeconfig, events, logger } = this.#context;
    const chart = this.#chart;
    const { name, namespace, uid } = chart.metadata;
    const history = await this.history();
    const [latest] = history;
    if (!latest || latest.owner !== uid) return;

    const successor = remainingBeside(chart, storedCharts(store)).find((other) => isSameRelease(other, chart));
    // Helm cannot upgrade a release that is partly uninstalled.
    if (successor && latest.status !== 'uninstalling') {
      events.record(successor, 'Normal', 'ReleaseAdopted', `takes over the release from the HelmChart in ${namespace}`);
      return;
    }

    requireTrustedRecords(chart, history);
    const shared = await this.#shared(history);
    for (const one of shared) await this.#handOver(one);
    // An uninstall ignores the resource policy of live objects.
    const isShared = (object: KubeObject) => shared.some(({ live }) => describes(chart, object, live));
    const kept = shared.length > 0 ? (await this.#recorded(chart, [latest])).filter(isShared) : [];
    if (shared.length > 0) await forgetObjects(client, chart, latest, kept, this.#pacer, this.#signal);

    const job = uninstallJob(chart, await kubeconfig());
    const reason = { type: 'object-deleted', kind: helmCharts.kind, name: `${namespace}/${name}` } as const;
    await destroy(`Helm release ${targetNamespaceOf(chart)}/${name}`, { reason, logger }, () => sandbox(job, this.#signal));
  }

  /** An upgrade deletes what the chart no longer has, unless the live object has the policy `keep`. A crash leaves that policy. */
  async #upgrade(history: readonly Release[], run: () => Promise<unknown>): Promise<void> {
    const chart = this.#chart;
    const shared = await this.#shared(history);
    const unprotected = shared.filter(({ live }) => live.metadata.annotations?.[resourcePolicy] !== 'keep');
    for (const { live } of unprotected) await this.#annotate(live, { [resourcePolicy]: 'keep' });

    try {
      await run();
    } finally {
      const objects = shared.length > 0 ? await this.#recorded(chart, await this.history()) : [];
      for (const one of shared) {
        const own = objects.find((object) => describes(chart, object, one.live));
        const policy = own?.metadata.annotations?.[resourcePolicy] ?? null;
        if (unprotected.includes(one)) await this.#annotate(one.live, { [resourcePolicy]: policy });
        if (!own) await this.#handOver(one);
      }
    }
  }

  /** Helm would adopt such a PVC and report success, and the release would be left without one. */
  async #refuseTerminatingClaims(): Promise<void> {
    const namespace = targetNamespaceOf(this.#chart);
    const { items } = await this.#context.client.list(persistentVolumeClaims, { namespace, signal: this.#signal });
    const claim = items.find((one) => one.metadata.deletionTimestamp && this.#owns(one));
    if (claim) throw new NodeError('ProgramFailed', `the PVC ${claim.metadata.name} is being deleted: stop the pods that use it`);
  }

  async #shared(history: readonly Release[]): Promise<Shared[]> {
    const { store, kinds } = this.#context;
    const chart = this.#chart;
    const own = await this.#recorded(chart, history);
    const data = liveObjects(store, kinds(), chart, own.filter(takesData));
    if (data.length === 0) return [];

    const others: Wants[] = [];
    for (const other of remainingBeside(chart, storedCharts(store))) others.push(await this.#wantsOf(other));
    const shared: Shared[] = [];
    for (const live of data) {
      await this.#pacer.pause();
      const by = others.find((wants) => declares(wants, live)) ?? others.find((wants) => needs(wants, live));
      if (by) shared.push({ live, by });
    }
    return shared;
  }

  #recorded(chart: HelmChart, history: readonly Release[]): Promise<Outline[]> {
    return withRecordedObjects((recorded) => recordedObjects(chart, history, recorded), this.#signal);
  }

  /** A chart that waits for one of our objects has no record of it, so it is rendered. */
  async #wantsOf(chart: HelmChart): Promise<Wants> {
    const { client, sandbox, kubeconfig } = this.#context;
    const objects = await this.#recorded(chart, await historyOf(client, chart, this.#signal));
    if (!isManaged(chart)) return { chart, objects, isComplete: true };

    try {
      const referenced = await referencesOf(client, chart, this.#signal);
      const { configHash, conditions } = chart.status ?? {};
      if (configHash === referenced.configHash && conditions?.[0]?.reason === 'Deployed')
        return { chart, objects, isComplete: true };

      const rendered = await sandbox(chartJob('template', chart, referenced, await kubeconfig()), this.#signal);
      const outlines = await this.#pacer.run(manifestOutliner, { text: rendered.toString() });
      return { chart, objects: [...objects, ...outlinesIn(outlines, `the HelmChart ${chart.metadata.name}`)!], isComplete: true };
    } catch (error) {
      // That chart's own status shows the error.
      const isBroken =
        errorCode(error) === 'InvalidConfig' || errorCode(error) === 'ProgramFailed' || isReason(error, 'NotFound');
      if (!isBroken) throw error;
      return { chart, objects, isComplete: false };
    }
  }

  async #handOver({ live, by }: Shared): Promise<void> {
    const { namespace, name } = by.chart.metadata;
    if (declares(by, live) && this.#owns(live))
      await this.#annotate(live, { [releaseName]: name, [releaseNamespace]: targetNamespaceOf(by.chart) });

    const why = by.isComplete ? 'needs it' : 'cannot be rendered, and may need it';
    const text = `kept ${live.kind} ${live.metadata.name}: the HelmChart ${namespace}/${name} ${why}`;
    this.#context.events.record(this.#chart, 'Normal', 'DataKept', text);
  }

  #owns({ metadata: { annotations = {} } }: KubeObject): boolean {
    return (
      annotations[releaseName] === this.#chart.metadata.name && annotations[releaseNamespace] === targetNamespaceOf(this.#chart)
    );
  }

  async #annotate(live: KubeObject, annotations: Record<string, string | null>): Promise<void> {
    const { client, kinds } = this.#context;
    const { group, plural, kind, namespaced } = kindOf(kinds(), live)!;
    const resource = { group, version: live.apiVersion.replace(/.*\//, ''), resource: plural, kind, namespaced };
    const { name, namespace, uid } = live.metadata;
    await ifFound(client.patch(resource, name, 'merge', { metadata: { uid, annotations } }, { namespace, signal: this.#signal }));
  }
}
