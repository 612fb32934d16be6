/** The client that `Cluster` gives its controllers: the test's own, with scripted pod metrics and frozen results. */
import type { Client, List, ListOptions } from '../../../src/machinery/client/client.ts';
import type { PodMetrics } from '../../../src/machinery/kinds/kind-types.ts';
import type { KubeObject, Pod } from '../../../src/machinery/kinds/types.ts';
import { podMetrics, pods, type Resource } from '../../../src/machinery/resources/resources.ts';

/** The API would ask agents for metrics, and there are none. */
export function controllersClient(client: Client, metricsOf: (pod: Pod) => PodMetrics | undefined): Client {
  return {
    get: (...request) => client.get(...request),
    create: (...request) => client.create(...request),
    update: (...request) => client.update(...request),
    patch: (...request) => client.patch(...request),
    delete: (...request) => client.delete(...request),

    async list<T extends KubeObject>(resource: Resource<T>, options?: ListOptions): Promise<List<T>> {
      if (resource.kind === podMetrics.kind) {
        const { resourceVersion, items } = await client.list(pods, options);
        return { resourceVersion, items: items.flatMap((pod) => metricsOf(pod) ?? []) as KubeObject[] as T[] };
      }

      const list = await client.list(resource, options);
      list.items.forEach(freeze);
      return list;
    },

    async *watch(resource, options) {
      for await (const event of client.watch(resource, options)) {
        freeze(event.object);
        yield event;
      }
    },
  };
}

/** Controllers share the objects of their informers, so any mutation must fail. */
function freeze(value: unknown): void {
  if (typeof value !== 'object' || value === null || Object.isFrozen(value)) return;
  Object.values(value).forEach(freeze);
  Object.freeze(value);
}
