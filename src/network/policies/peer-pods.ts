/**
 * Watches the pods that this node's policies may select as peers, and only in their namespaces: many charts ship a policy, and
 * every pod change would otherwise go to every node. Pods have only the fields that agents may read of other nodes' pods.
 */
import type { Timer } from '../../lib/time/clock.ts';
import type { Change, Informer, InformerOptions } from '../../machinery/client/informer.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import { checkPod } from '../../machinery/network-checks/pods.ts';
import { pods } from '../../machinery/resources/resources.ts';
import { CheckedInformer } from '../checked-informer.ts';
import type { PeerNamespaces } from './isolation.ts';

export interface PeerPodsOptions extends Pick<InformerOptions<Pod>, 'client' | 'clock' | 'random' | 'logger'> {
  signal: AbortSignal;
  onChange: (change: Change<Pod>) => void;
}

/** Above this many namespaces, one cluster-wide watch is used. */
export const namespacesMax = 8;
/** How long an unneeded namespace stays watched, so that a CronJob's pods do not each cause a list. */
export const lingerMs = 600_000;

interface NamespaceWatch {
  informer: Informer<Pod>;
  stop: AbortController;
  /** Set while no policy needs it. */
  lingers?: Timer | undefined;
}

export class PeerPods {
  readonly #options: PeerPodsOptions;
  /** The watches, by namespace. Undefined stands for all. */
  readonly #watches = new Map<string | undefined, NamespaceWatch>();
  readonly #running = new Set<Promise<void>>();

  constructor(options: PeerPodsOptions) {
    this.#options = options;
  }

  /** Replaces the watched namespaces. Resolves once they are listed, with a function that returns their pods. */
  async follow(namespaces: PeerNamespaces): Promise<() => Pod[]> {
    const { clock, signal } = this.#options;
    signal.throwIfAborted();
    // A cluster-wide watch is never narrowed: that would need lists when a pod ends, and the API may be unreachable then.
    const watchesAll = this.#watches.has(undefined);
    const wanted: (string | undefined)[] =
      namespaces === 'all' || namespaces.size > (watchesAll ? 0 : namespacesMax) ? [undefined] : [...namespaces];
    for (const [namespace, namespaceWatch] of this.#watches) {
      if (!wanted.includes(namespace)) namespaceWatch.lingers ??= clock.setTimer(lingerMs, () => this.#end(namespace));
    }
    const informers = wanted.map((namespace) => {
      const namespaceWatch = this.#watches.get(namespace) ?? this.#begin(namespace);
      namespaceWatch.lingers?.cancel();
      namespaceWatch.lingers = undefined;
      return namespaceWatch.informer;
    });
    await Promise.all(informers.map((informer) => informer.synced(signal)));
    return () => informers.flatMap((informer) => informer.list());
  }

  /** Must be called after the signal was aborted. */
  async close(): Promise<void> {
    for (const namespace of this.#watches.keys()) this.#end(namespace);
    await Promise.all(this.#running);
  }

  #begin(namespace: string | undefined): NamespaceWatch {
    const { client, clock, random, logger, onChange } = this.#options;
    const informer = new CheckedInformer(
      { client, clock, random, logger, resource: pods, namespace, networkOnly: true },
      checkPod,
    );
    const namespaceWatch: NamespaceWatch = { informer, stop: new AbortController() };
    // The first list is awaited by the caller.
    informer.onChange((change) => informer.isSynced && !namespaceWatch.lingers && onChange(change));
    const running = informer.start(namespaceWatch.stop.signal).then(() => void this.#running.delete(running));
    this.#running.add(running);
    this.#watches.set(namespace, namespaceWatch);
    return namespaceWatch;
  }

  #end(namespace: string | undefined): void {
    const namespaceWatch = this.#watches.get(namespace);
    namespaceWatch?.lingers?.cancel();
    namespaceWatch?.stop.abort(new Error('no NetworkPolicy selects these pods'));
    this.#watches.delete(namespace);
  }
}
