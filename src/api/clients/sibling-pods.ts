/**
 * Lets parsed pods of one workload share all that is equal in them, which is most: containers, labels, tolerations, conditions. The control loops
 * hold every pod of the cluster, and never change one.
 */
import type { KubeObject } from '../../machinery/types.ts';

/** Workloads of which a pod is remembered. Beyond it the one that was seen first is forgotten, and its next pod shares nothing. */
const workloadsMax = 2_048;

type Members = Record<string, unknown>;

export class SiblingPods {
  readonly #last = new Map<string, KubeObject>();

  /** Replaces the parts of a pod that nobody has seen yet by the equal ones of its last sibling. */
  share(pod: KubeObject): void {
    const { namespace, generateName = '' } = pod.metadata;
    const workload = `${namespace}/${generateName}`;
    shareParts(pod, this.#last.get(workload));
    this.#last.set(workload, pod);
    if (this.#last.size > workloadsMax) this.#last.delete(this.#last.keys().next().value as string);
  }
}

/** Returns whether the two JSON values are equal. Changes only `own`, and not what it says. */
function shareParts(own: unknown, like: unknown): boolean {
  if (typeof own !== 'object' || typeof like !== 'object' || own === null || like === null) return own === like;
  if (Array.isArray(own)) return Array.isArray(like) && shareItems(own, like);
  return !Array.isArray(like) && shareMembers(own as Members, like as Members);
}

function shareItems(own: unknown[], like: readonly unknown[]): boolean {
  let isEqual = own.length === like.length;
  for (let index = 0; index < own.length; index++) {
    if (shareParts(own[index], like[index])) own[index] = like[index];
    else isEqual = false;
  }
  return isEqual;
}

function shareMembers(own: Members, like: Members): boolean {
  const theirs = Object.keys(like);
  let isEqual = true;
  let count = 0;
  // V8 reads the members of this loop without looking up their names.
  for (const name in own) {
    // With another order of members, the JSON of the two would differ.
    const isInPlace = name === theirs[count++];
    const their = isInPlace || Object.hasOwn(like, name) ? like[name] : undefined;
    const isShared = shareParts(own[name], their);
    if (isShared) own[name] = their;
    isEqual &&= isShared && isInPlace;
  }
  return isEqual && count === theirs.length;
}
