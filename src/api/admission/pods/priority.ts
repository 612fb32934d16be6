/** Admission: resolves the priority class of pods, and allows only one default class. Source: Kubernetes documentation, "Pod Priority". */

import type { PriorityClass } from '../../../machinery/kinds/kind-types.ts';
import type { Pod } from '../../../machinery/kinds/types.ts';
import type { StoreReader } from '../../../store/types.ts';
import { systemClasses } from '../../kinds/cluster/priority-class.ts';
import { storedList, storedObject } from '../../objects/lookups.ts';
import { isAbout, isNewPod, refusal } from '../lookups.ts';
import type { AdmissionPlugin, AdmissionRequest } from '../types.ts';

const group = 'scheduling.k8s.io';
const classes = `${group}/priorityclasses`;
/** The priority of pods when no class is the default. */
const priorityDefault = 0;
const policyDefault = 'PreemptLowerPriority';

const isClass = (request: AdmissionRequest) => isAbout(request, group, 'priorityclasses', ['CREATE', 'UPDATE', 'DELETE']);

/**
 * Sets the priority and preemption policy of a new pod. StatusError 403 when its class does not exist or contradicts the pod, when a system
 * class would be deleted, or when a second class would become the default.
 */
export const priority: AdmissionPlugin = {
  name: 'Priority',
  handles: (request) => isAbout(request, '', 'pods', ['CREATE', 'UPDATE']) || isClass(request),
  mutate(request, { store }) {
    if (isNewPod(request)) setPriority(request, store);
    else if (!isClass(request)) keepPriority(request);
  },
  validate(request, { store }) {
    if (!isClass(request)) return;
    if (request.operation !== 'DELETE') checkDefault(request, store);
    else if (Object.hasOwn(systemClasses, request.target.name)) {
      throw refusal(request, 'this is a system priority class and cannot be deleted');
    }
  },
};

function setPriority(request: AdmissionRequest, store: StoreReader): void {
  const { spec } = request.object as Pod;
  if (!spec) return;
  let found: PriorityClass | undefined;
  if (spec.priorityClassName) {
    found = storedObject(store, classes, spec.priorityClassName);
    if (!found) throw refusal(request, `no PriorityClass with name ${spec.priorityClassName} was found`);
  } else {
    // Two peers may have accepted two defaults at the same time.
    const defaults = storedList<PriorityClass>(store, classes).filter(({ globalDefault }) => globalDefault);
    found = defaults.sort((a, b) => (a.value ?? 0) - (b.value ?? 0))[0];
    if (found) spec.priorityClassName = found.metadata.name;
  }
  const { value = priorityDefault, preemptionPolicy = policyDefault } = found ?? {};
  const computed = (given: unknown, what: string, is: unknown) =>
    refusal(
      request,
      `${what} (${given}) must not be provided in pod spec; priority admission controller computed ${is} from the given PriorityClass name`,
    );
  if (spec.priority != null && spec.priority !== value) {
    throw computed(spec.priority, 'the integer value of priority', value);
  }
  if (spec.preemptionPolicy && spec.preemptionPolicy !== preemptionPolicy) {
    throw computed(spec.preemptionPolicy, 'the string value of PreemptionPolicy', preemptionPolicy);
  }
  spec.priority = value;
  spec.preemptionPolicy = preemptionPolicy;
}

/** A PUT with the original manifest lacks the values that were set here. */
function keepPriority({ object, oldObject }: AdmissionRequest): void {
  const [next, before] = [(object as Pod).spec, (oldObject as Pod).spec];
  if (next && before?.priority != null) next.priority ??= before.priority;
  if (next && before?.preemptionPolicy) next.preemptionPolicy ??= before.preemptionPolicy;
}

function checkDefault(request: AdmissionRequest, store: StoreReader): void {
  const { metadata, globalDefault } = request.object as PriorityClass;
  if (!globalDefault) return;
  const isOther = (candidate: PriorityClass) => candidate.globalDefault && candidate.metadata.name !== metadata.name;
  const other = storedList<PriorityClass>(store, classes).find(isOther);
  if (!other) return;
  throw refusal(request, `PriorityClass ${other.metadata.name} is already marked as default. Only one default can exist`);
}
