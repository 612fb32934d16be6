/** Applies the rule for storage outside the nodes to the controllers' caches. */
import type { PersistentVolume } from '../machinery/kinds/kind-types.ts';
import type { Pod } from '../machinery/kinds/types.ts';
import { csiDrivers } from '../machinery/resources/resources.ts';
import { detachFences, type Lookup, lookedUp, type OutsideWrite, outsideWriteOf } from '../machinery/volumes/outside-writers.ts';
import type { ControllerContext } from './context.ts';

export class OutsideStorage {
  readonly #context: ControllerContext;
  readonly #find: Lookup;

  constructor(context: ControllerContext) {
    this.#context = context;
    const informers = new Map(lookedUp.map((resource) => [resource.kind, context.informer(resource)]));
    this.#find = (({ kind }, namespace, name) => informers.get(kind)?.get(namespace, name)) as Lookup;
  }

  /** Undefined if the pod may be replaced sooner than in Kubernetes. */
  writeOf(pod: Pod): OutsideWrite | undefined {
    return outsideWriteOf(pod, this.#find);
  }

  /** Whether the volume may be detached from a node once that is fenced, without its confirmation. */
  detachFences(volume: PersistentVolume | undefined): boolean {
    return volume !== undefined && detachFences(volume, this.#find);
  }

  /** Calls `listener` with the pods whose result may have changed, other than through their PVCs and PVs. */
  onChange(listener: (pods: readonly Pod[]) => void): void {
    const { deployments, pods } = this.#context;
    this.#context.informer(csiDrivers).onChange(() => listener(pods.list()));
    deployments.onChange(({ object, previous }) => {
      if (previous && object.spec?.strategy?.type !== previous.spec?.strategy?.type) listener(pods.list());
    });
  }
}
