/** Watches Kong's objects, if their CRDs exist. */

import type { OptionalInformerOptions } from '../../machinery/client/optional-informer.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { RouteInformer, type Unreadable } from '../route-informer.ts';
import { kongClusterPlugins, kongConsumers, kongPlugins } from './types.ts';
import type { KongView } from './view.ts';

export class KongObjects {
  readonly #plugins;
  readonly #clusterPlugins;
  readonly #consumers;

  constructor(options: Omit<OptionalInformerOptions<KubeObject>, 'resource'>) {
    this.#plugins = new RouteInformer({ ...options, resource: kongPlugins });
    this.#clusterPlugins = new RouteInformer({ ...options, resource: kongClusterPlugins });
    this.#consumers = new RouteInformer({ ...options, resource: kongConsumers });
  }

  get #all() {
    return [this.#plugins, this.#clusterPlugins, this.#consumers];
  }

  /** Resolves after the signal was aborted. */
  async start(signal: AbortSignal): Promise<void> {
    await Promise.all(this.#all.map((one) => one.start(signal)));
  }

  /** Whether every kind has synced or is known to be missing. */
  get isKnown(): boolean {
    return this.#all.every((one) => one.isKnown);
  }

  get unreadable(): Unreadable[] {
    return this.#all.flatMap((one) => one.unreadable());
  }

  viewWith(classes: readonly KubeObject[]): KongView {
    return {
      plugins: this.#plugins.list(),
      clusterPlugins: this.#clusterPlugins.list(),
      consumers: this.#consumers.list(),
      classes: classes.map(({ metadata }) => metadata.name),
    };
  }
}
