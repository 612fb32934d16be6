/** The watches that the kernel's rules and the proxy's verdicts share. Labels are watched only once a policy needs them. */
import { type Change, Informer, type InformerOptions } from '../../machinery/client/informer.ts';
import type { NetworkPolicy } from '../../machinery/kinds/kind-types.ts';
import type { Namespace, Pod } from '../../machinery/kinds/types.ts';
import * as r from '../../machinery/resources/resources.ts';

export interface PolicyWatchesOptions extends Pick<InformerOptions<Pod>, 'client' | 'clock' | 'random' | 'logger'> {
  nodeName: string;
  signal: AbortSignal;
}

export class PolicyWatches {
  readonly policies: Informer<NetworkPolicy>;
  readonly namespaces: Informer<Namespace>;
  /** This node's pods. */
  readonly pods: Informer<Pod>;
  readonly #signal: AbortSignal;
  #labelWatches: Promise<unknown> | undefined;

  constructor(options: PolicyWatchesOptions) {
    const fieldSelector = `spec.nodeName=${options.nodeName}`;
    this.policies = new Informer({ ...options, resource: r.networkPolicies });
    this.namespaces = new Informer({ ...options, resource: r.namespaces });
    this.pods = new Informer({ ...options, resource: r.pods, fieldSelector, networkOnly: true });
    this.#signal = options.signal;
  }

  /** Resolves after the signal was aborted. */
  async follow(): Promise<void> {
    await this.policies.start(this.#signal);
    await this.#labelWatches;
  }

  /** Resolves once `namespaces` and `pods` are listed. */
  async startLabels(): Promise<void> {
    const informers = [this.namespaces, this.pods];
    this.#labelWatches ??= Promise.all(informers.map((one) => one.start(this.#signal)));
    await Promise.all(informers.map((one) => one.synced(this.#signal)));
  }
}

export function differs<T>({ type, object, previous }: Change<T>, part: (object: T) => unknown): boolean {
  return type === 'deleted' || !previous || JSON.stringify(part(object)) !== JSON.stringify(part(previous));
}
