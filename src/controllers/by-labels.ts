/**
 * Finds the pods of a selector, and the selectors of a pod, without a look at all others of their namespace: that may have 50,000 pods and 500
 * services. The results may have more than those that match, so whoever asks still checks.
 */
import type { Informer } from '../machinery/client/informer.ts';
import type { KubeObject, Pod } from '../machinery/types.ts';

type Labels = Readonly<Record<string, string>> | undefined;

const labelIndex = 'label';
const selectorIndex = 'selector';

/** Neither a namespace nor a label has a space. */
function entriesOf(namespace: string | undefined, labels: Labels): string[] {
  return Object.entries(labels ?? {}).map(([key, value]) => `${namespace} ${key} ${value}`);
}

/** The pods of the namespace that have the rarest of these labels; without labels, all of them. */
export function podsThatMayHave(pods: Informer<Pod>, namespace: string, labels: Labels): Pod[] {
  pods.addIndex(labelIndex, ({ metadata }) => entriesOf(metadata.namespace, metadata.labels));
  const [rarest] = entriesOf(namespace, labels).sort((a, b) => pods.countIn(labelIndex, a) - pods.countIn(labelIndex, b));
  return rarest === undefined ? pods.list(namespace) : pods.byIndex(labelIndex, rarest);
}

/**
 * Returns the function that finds the objects which may select a pod. `demanded`: the labels that all pods of an object have, undefined
 * if it selects none. It must be the same for all who share the informer.
 */
export function selectorsIn<T extends KubeObject>(informer: Informer<T>, demanded: (object: T) => Labels): (pod: Pod) => T[] {
  // An object is found by one of its labels. One that demands none is found by its namespace.
  informer.addIndex(selectorIndex, (object) => {
    const { namespace = '' } = object.metadata;
    const labels = demanded(object);
    return labels ? [entriesOf(namespace, labels).at(-1) ?? namespace] : [];
  });
  return ({ metadata: { namespace = '', labels } }) =>
    [namespace, ...entriesOf(namespace, labels)].flatMap((entry) => informer.byIndex(selectorIndex, entry));
}
