/** This peer's cache of the admission policies that have bindings. */
import { type CrashGuard, noCrashGuard } from '../../lib/process/crash-guard.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import type { StoreReader, StoreRecord, Watch } from '../../store/types.ts';
import type { AdmissionContext, AdmissionRequest } from '../admission/types.ts';
import { followPrefix } from '../objects/follow-prefix.ts';
import { workOn } from '../objects/guarded-objects.ts';
import { namespaceKey, objectOf } from '../objects/stored-objects.ts';

export interface Stored<T> {
  record: StoreRecord;
  object: T;
}

interface Binding extends KubeObject {
  spec?: { policyName?: string };
}

type Bound<P, B> = readonly { found: Stored<P>; binding: B }[];

const prefix = '/registry/admissionregistration.k8s.io/';

/** Cached because every write needs them, and most clusters have none. */
export class BoundPolicies {
  readonly #store: StoreReader;
  readonly #guard: CrashGuard;
  /** Keyed by type; cleared on any change. */
  readonly #known = new Map<string, Bound<KubeObject, Binding>>();
  readonly #watch: Watch;

  constructor(store: StoreReader, guard: CrashGuard = noCrashGuard) {
    this.#store = store;
    this.#guard = guard;
    const clear = () => this.#known.clear();
    this.#watch = followPrefix(store, prefix, { onReset: clear, onEvents: clear });
  }

  /** Each binding with its policy, in the order of the bindings' names. Bindings without a policy have no effect. */
  of<P extends KubeObject, B extends Binding>(type: 'mutating' | 'validating'): Bound<P, B> {
    return this.#known.getOrInsertComputed(type, () => this.#read(type)) as Bound<P, B>;
  }

  /** Runs `task`, which compiles or evaluates the policy. A skipped policy throws StatusError, whatever its failurePolicy is. */
  workOn<T>({ record }: Stored<KubeObject>, task: () => T): T {
    return workOn(this.#guard, record, task);
  }

  /** `workOn` for a ValidatingAdmissionPolicy that may have no binding. */
  workOnStored<T>({ metadata }: KubeObject, task: () => T): T {
    const record = this.#store.get(`${prefix}validatingadmissionpolicies/${metadata.name}`);
    return record ? workOn(this.#guard, record, task) : task();
  }

  close(): void {
    this.#watch.cancel();
  }

  #read(type: string): Bound<KubeObject, Binding> {
    const policies = new Map(this.#stored(`${type}admissionpolicies`).map((each) => [each.object.metadata.name, each]));
    return this.#stored(`${type}admissionpolicybindings`).flatMap(({ object }) => {
      const binding: Binding = object;
      const found = policies.get(binding.spec?.policyName ?? '');
      return found ? [{ found, binding }] : [];
    });
  }

  #stored(plural: string): Stored<KubeObject>[] {
    return this.#store.list(`${prefix}${plural}/`).records.map((record) => ({ record, object: objectOf(record) }));
  }
}

/** The namespace of the write; undefined for cluster-wide objects. */
export function namespaceOf(
  { target: { resolved, namespace } }: AdmissionRequest,
  { store }: AdmissionContext,
): KubeObject | undefined {
  const record = resolved.kind.namespaced && namespace ? store.get(namespaceKey(namespace)) : undefined;
  return record && objectOf(record);
}
