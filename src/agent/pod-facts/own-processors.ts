/**
 * Which processors belong to single containers: those of Guaranteed pods that request whole ones. All others share the rest, among it what
 * is reserved for the system. Pure.
 */
import { sharesResources } from '../../machinery/pods/pod-resources.ts';
import { qosClassOf } from '../../machinery/pods/qos.ts';
import { quantityMilli } from '../../machinery/quantity.ts';
import type { Container, PodSpec } from '../../machinery/types.ts';
import { formatList, type Processor, parseList } from '../host/processors.ts';
import { isSidecar } from './plan.ts';
import type { OwnProcessors } from './record.ts';

export class ProcessorLedger {
  readonly #usable: readonly Processor[];
  /** What the system needs is never given away. */
  readonly #reserved: ReadonlySet<number>;
  readonly #held = new Map<string, OwnProcessors>();

  /** One processor at least stays for the system and for all that share. */
  constructor(usable: readonly Processor[], reservedMilli: number) {
    this.#usable = usable;
    this.#reserved = new Set(choose(usable, wholeProcessors(reservedMilli)));
  }

  /** Those that containers can have for themselves, whoever has them now. */
  get allocatable(): number[] {
    return this.#usable.map(({ id }) => id).filter((id) => !this.#reserved.has(id));
  }

  /** The processors of all containers without their own. */
  get shared(): string {
    const taken = this.#taken();
    return formatList(this.#usable.map(({ id }) => id).filter((id) => !taken.has(id)));
  }

  of(podUid: string, container: string): string | undefined {
    return this.#held.get(podUid)?.[container];
  }

  /** Undefined: no container of the pod gets its own, since none asks for them or not enough are free. */
  take(podUid: string, spec: PodSpec): OwnProcessors | undefined {
    const known = this.#held.get(podUid);
    if (known || !wantsOwn(spec)) return known;
    const taken = this.#taken();
    const free = this.#usable.filter(({ id }) => !taken.has(id) && !this.#reserved.has(id));
    const own = divide(spec, free);
    if (own) this.#held.set(podUid, own);
    return own;
  }

  /** Takes over a pod that already has them. False when the machine has them no longer, or another pod has one. */
  adopt(podUid: string, own: OwnProcessors): boolean {
    const ids = idsOf(own);
    const [taken, usable] = [this.#taken(), new Set(this.#usable.map(({ id }) => id))];
    if (ids.some((id) => taken.has(id) || !usable.has(id))) return false;
    this.#held.set(podUid, own);
    return true;
  }

  /** False: the pod had none. */
  release(podUid: string): boolean {
    return this.#held.delete(podUid);
  }

  #taken(): Set<number> {
    return new Set([...this.#held.values()].flatMap(idsOf));
  }
}

const idsOf = (own: OwnProcessors) => Object.values(own).flatMap(parseList);

/** What is kept for the system where containers have their own processors: whole ones, at least one. */
export function wholeProcessors(reservedMilli: number): number {
  return Math.max(1, Math.ceil(reservedMilli / 1_000));
}

/** Whether a container of the pod gets its own processors. With resources of the whole pod its containers share them. */
export function wantsOwn(spec: PodSpec): boolean {
  return qosClassOf(spec) === 'Guaranteed' && !sharesResources(spec) && mostAtOnce(spec) > 0;
}

/** How many processors of its own a container wants. */
function wanted({ resources }: Container): number {
  const milli = quantityMilli(resources?.requests?.cpu ?? '0');
  return milli % 1_000 === 0 ? milli / 1_000 : 0;
}

/**
 * Divides free processors among the containers. Containers that run at the same time never share one. Those of an init container, which ends
 * before the next begins, are used again. Thus a pod takes no more than it requests.
 */
function divide(spec: PodSpec, free: readonly Processor[]): OwnProcessors | undefined {
  const most = mostAtOnce(spec);
  const chosen = new Set(choose(free, most));
  if (chosen.size < most) return undefined;
  let left = free.filter(({ id }) => chosen.has(id));
  const own: Record<string, string> = {};
  for (const container of [...(spec.initContainers ?? []), ...spec.containers]) {
    const ids = choose(left, wanted(container));
    if (ids.length === 0) continue;
    own[container.name] = formatList(ids);
    if (stays(spec, container)) left = left.filter(({ id }) => !ids.includes(id));
  }
  return own;
}

/** Whether it runs until the pod ends. */
const stays = (spec: PodSpec, container: Container) => isSidecar(container) || spec.containers.includes(container);

function mostAtOnce(spec: PodSpec): number {
  let [staying, most] = [0, 0];
  for (const container of [...(spec.initContainers ?? []), ...spec.containers]) {
    most = Math.max(most, staying + wanted(container));
    if (stays(spec, container)) staying += wanted(container);
  }
  return most;
}

/**
 * Chooses `count` processors that are near each other: from one NUMA node if possible, whole cores first, then threads of cores that others
 * use already. Fewer when there are not enough.
 */
export function choose(free: readonly Processor[], count: number): number[] {
  const chosen: number[] = [];
  const nodes = groupsOf(free, ({ numaNode }) => numaNode);
  while (chosen.length < count && nodes.length > 0) {
    const missing = count - chosen.length;
    // The smallest that has enough, so that large ones stay whole; else the largest.
    const [smallest] = nodes.filter((node) => node.length >= missing).toSorted(bySize);
    const node = smallest ?? nodes.toSorted((a, b) => bySize(b, a))[0]!;
    nodes.splice(nodes.indexOf(node), 1);
    chosen.push(...chooseInNode(node, missing));
  }
  return chosen.toSorted((a, b) => a - b);
}

function chooseInNode(node: readonly Processor[], count: number): number[] {
  const cores = groupsOf(node, ({ core }) => core);
  const threadsPerCore = Math.max(...cores.map((core) => core.length));
  const whole = cores.filter((core) => core.length === threadsPerCore).slice(0, Math.floor(count / threadsPerCore));
  const others = cores.filter((core) => !whole.includes(core)).toSorted(bySize);
  return [...whole, ...others]
    .flat()
    .slice(0, count)
    .map(({ id }) => id);
}

const bySize = (a: readonly unknown[], b: readonly unknown[]) => a.length - b.length;

function groupsOf(processors: readonly Processor[], keyOf: (processor: Processor) => number): Processor[][] {
  return [...Map.groupBy(processors, keyOf).values()];
}
