/** Lists the containers of a pod for checks and warnings. */
import type { Container, PodSpec } from '../../../machinery/types.ts';

/** The containers with their paths, in the order in which Kubernetes checks them. `path` is that of the spec. */
export function containersOf(spec: PodSpec, path: string): [Container, string][] {
  const lists = ['initContainers', 'containers', 'ephemeralContainers'] as const;
  return lists.flatMap((list) =>
    ((spec[list] ?? []) as Container[]).map((container, index): [Container, string] => [container, `${path}.${list}[${index}]`]),
  );
}
