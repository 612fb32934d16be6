/** Watches Traefik's objects. Referenced kinds are watched only while routes or annotations reference them. */

import type { OptionalInformerOptions } from '../../machinery/client/optional-informer.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import type { Resource } from '../../machinery/resources/resources.ts';
import { RouteInformer, type Unreadable } from '../route-informer.ts';
import { ingressRoutes, middlewares, tlsOptions } from './types.ts';
import type { TraefikView } from './view.ts';

export type TraefikObjectsOptions = Omit<OptionalInformerOptions<KubeObject>, 'resource'>;

export class TraefikObjects {
  readonly #options: TraefikObjectsOptions;
  readonly #routes;
  readonly #middlewares;
  readonly #tlsOptions;
  readonly #ended: Promise<void>[] = [];
  #signal: AbortSignal | undefined;
  #referenceWatch: AbortController | undefined;

  constructor(options: TraefikObjectsOptions) {
    this.#options = options;
    this.#routes = this.#of(ingressRoutes);
    this.#middlewares = this.#of(middlewares);
    this.#tlsOptions = this.#of(tlsOptions);
  }

  #of<T extends KubeObject>(resources: readonly Resource<T>[]): RouteInformer<T>[] {
    return resources.map((resource) => new RouteInformer({ ...this.#options, resource }));
  }

  /** Resolves after the signal was aborted. */
  async start(signal: AbortSignal): Promise<void> {
    this.#signal = signal;
    await Promise.all(this.#routes.map((one) => one.start(signal)));
    await Promise.all(this.#ended);
  }

  /** `byIngresses`: whether an Ingress references such objects (`referencesTraefikObjects`). Returns whether all referenced kinds have synced. */
  follow(byIngresses: boolean): boolean {
    if (!this.#routes.every((one) => one.isKnown)) return false;
    const needed = byIngresses || this.#routes.some((one) => one.list().length > 0);
    const others = [...this.#middlewares, ...this.#tlsOptions];
    if (needed && !this.#referenceWatch && this.#signal && !this.#signal.aborted) {
      this.#referenceWatch = new AbortController();
      const signal = AbortSignal.any([this.#signal, this.#referenceWatch.signal]);
      this.#ended.push(...others.map((one) => one.start(signal)));
    } else if (!needed && this.#referenceWatch) {
      this.#referenceWatch.abort(new Error('no longer referenced'));
      this.#referenceWatch = undefined;
    }
    return !needed || others.every((one) => one.isKnown);
  }

  get unreadable(): Unreadable[] {
    return [...this.#routes, ...this.#middlewares, ...this.#tlsOptions].flatMap((one) => one.unreadable());
  }

  /** Objects of the current API group come first. */
  get view(): TraefikView {
    return {
      routes: this.#routes.flatMap((one) => one.list()),
      unreadableRoutes: this.#routes.flatMap((one) => one.unreadable()).map(({ object }) => object),
      middlewares: this.#middlewares.flatMap((one) => one.list()),
      options: this.#tlsOptions.flatMap((one) => one.list()),
    };
  }
}
