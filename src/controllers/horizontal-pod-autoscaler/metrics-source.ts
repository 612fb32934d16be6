/**
 * Reads an autoscaler's metrics: the pods' resource usage, and metrics from extension API servers. Each is requested once for each run.
 * Error messages are Kubernetes'.
 */
import { errorMessage } from '../../lib/errors.ts';
import type { Client } from '../../machinery/client/client.ts';
import type { PodMetrics } from '../../machinery/kinds/kind-types.ts';
import type { LabelSelector } from '../../machinery/kinds/types.ts';
import { formatLabelSelector } from '../../machinery/objects/selectors.ts';
import * as r from '../../machinery/resources/resources.ts';
import { disabledText } from '../../machinery/settings/built-ins.ts';
import { durationMs } from '../../machinery/values/duration.ts';
import { quantityMilli } from '../../machinery/values/quantity.ts';
import type { ControllerOptions } from '../context.ts';
import { timeMs } from '../pod-state.ts';
import type { Sample } from './replicas.ts';

export interface Metric {
  name: string;
  selector?: LabelSelector;
}

export interface MetricsSourceOptions {
  client: Client;
  /** Undefined if no other metrics are served. */
  extensionMetrics: ControllerOptions['extensionMetrics'];
  /** Resource metrics also come from an extension API server. */
  usesMetricsServer?: boolean;
  namespace: string;
  selector: string;
  signal: AbortSignal;
}

/** The fields that are used of both groups' responses. */
interface MetricValues {
  items?: { value: string; timestamp?: string; windowSeconds?: number; window?: number; describedObject?: { name?: string } }[];
}

const customGroup = 'custom.metrics.k8s.io';
const externalGroup = 'external.metrics.k8s.io';
/** Default sample window. */
const usualWindowMs = 60_000;

export class MetricsSource {
  readonly #options: MetricsSourceOptions;
  #usage: Promise<PodMetrics[]> | undefined;

  constructor(options: MetricsSourceOptions) {
    this.#options = options;
  }

  /** Starts the agents' measurement window, which spans two requests. The results are not used yet. */
  async begin(): Promise<void> {
    await this.#podMetrics().catch(() => this.#options.signal.throwIfAborted());
  }

  /** The usage of a resource by pod, or by one of its containers. Pods without values for all containers are left out. */
  async resource(name: string, container?: string): Promise<Map<string, Sample>> {
    const samples = new Map<string, Sample>();
    for (const pod of await this.#podMetrics()) {
      const counted = pod.containers.filter((each) => container === undefined || each.name === container);
      if (counted.length === 0) continue;
      const amounts = counted.map(({ usage }) => (usage as unknown as Record<string, string>)[name]);
      if (amounts.includes(undefined)) continue;
      const amount = amounts.reduce((sum, each) => sum + quantityMilli(each ?? 0), 0);
      const windowMs = durationMs(pod.window);
      samples.set(pod.metadata.name, { amount, atMs: timeMs(pod.timestamp) ?? 0, windowMs });
    }
    if (samples.size === 0) throw new Error('no metrics returned from resource metrics API');
    return samples;
  }

  async ofPods({ name, selector }: Metric): Promise<Map<string, Sample>> {
    const query = { labelSelector: this.#options.selector, metricLabelSelector: selectorText(selector) };
    const items = await this.#request(customGroup, this.#pathOf('pods', '*', name), query);
    const samples = items.map(({ value, timestamp, windowSeconds, window, describedObject }): [string, Sample] => {
      const seconds = windowSeconds ?? window;
      const windowMs = seconds === undefined ? usualWindowMs : seconds * 1000;
      return [describedObject?.name ?? '', { amount: quantityMilli(value), atMs: timeMs(timestamp) ?? 0, windowMs }];
    });
    return new Map(samples);
  }

  /** A metric of one object, in thousandths. */
  async ofObject({ name, selector }: Metric, resource: r.Resource, object: string): Promise<number> {
    const { group, resource: plural, namespaced } = resource;
    const of = group ? `${plural}.${group}` : plural;
    // The metrics of a namespace have a path of their own.
    const path = namespaced
      ? this.#pathOf(of, object, name)
      : of === 'namespaces'
        ? pathOf('namespaces', object, 'metrics', name)
        : pathOf(of, object, name);
    const [item] = await this.#request(customGroup, path, { metricLabelSelector: selectorText(selector) });
    return quantityMilli(item?.value ?? 0);
  }

  /** The sum of an external metric over all its series, in thousandths. */
  async external({ name, selector }: Metric): Promise<number> {
    const path = pathOf('namespaces', this.#options.namespace, name);
    const items = await this.#request(externalGroup, path, { labelSelector: selectorText(selector) });
    return items.reduce((sum, { value }) => sum + quantityMilli(value), 0);
  }

  #pathOf(...names: string[]): string {
    return pathOf('namespaces', this.#options.namespace, ...names);
  }

  async #listPodMetrics(): Promise<{ items: PodMetrics[] }> {
    const { client, extensionMetrics, usesMetricsServer, namespace, selector: labelSelector, signal } = this.#options;
    if (!usesMetricsServer) return client.list(r.podMetrics, { namespace, labelSelector, signal });

    const path = `/namespaces/${namespace}/pods?${new URLSearchParams({ labelSelector })}`;
    const response = (await extensionMetrics?.({ group: r.podMetrics.group, path })) as { items?: PodMetrics[] } | undefined;
    if (!response) throw new Error(`${disabledText('metrics-api')}: install metrics-server`);
    return { items: response.items ?? [] };
  }

  #podMetrics(): Promise<PodMetrics[]> {
    const { signal } = this.#options;
    this.#usage ??= this.#listPodMetrics().then(
      ({ items }) => items,
      (error: unknown) => {
        signal.throwIfAborted();
        throw new Error(`unable to fetch metrics from resource metrics API: ${errorMessage(error)}`);
      },
    );
    return this.#usage;
  }

  async #request(group: string, path: string, query: Record<string, string>): Promise<NonNullable<MetricValues['items']>> {
    const { extensionMetrics, signal } = this.#options;
    const word = group.slice(0, group.indexOf('.'));
    const given = Object.entries(query).filter(([, value]) => value !== '');
    const search = given.length > 0 ? `?${new URLSearchParams(given)}` : '';
    let response: MetricValues | undefined;
    try {
      response = (await extensionMetrics?.({ group, path: `${path}${search}` })) as MetricValues | undefined;
    } catch (error) {
      signal.throwIfAborted();
      throw new Error(`unable to fetch metrics from ${word} metrics API: ${errorMessage(error)}`);
    }
    if (!response)
      throw new Error(`unable to fetch metrics from ${word} metrics API: no ${word} metrics API (${group}) registered`);
    if (!response.items?.length) throw new Error(`no metrics returned from ${word} metrics API`);
    return response.items;
  }
}

function pathOf(...names: string[]): string {
  return names.map((name) => `/${name === '*' ? name : encodeURIComponent(name)}`).join('');
}

/** Empty when it selects everything. */
function selectorText(selector: LabelSelector | undefined): string {
  const isEmpty = !selector || Object.values(selector).every((part) => Object.keys(part ?? {}).length === 0);
  return isEmpty ? '' : formatLabelSelector(selector);
}
