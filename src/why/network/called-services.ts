/** Finds the Services of other namespaces that a route calls, such as its auth server. */
import type { Service } from '../../machinery/kinds/types.ts';
import * as r from '../../machinery/resources/resources.ts';
import type { Call } from '../../network/index.ts';
import type { FindService } from '../../routing/finders.ts';
import type { Sources } from '../sources.ts';

/** Of a route with more, the others count as missing. */
const servicesMax = 100;

/** Adds them to `own`. One that the caller may not read is taken to exist, with the ports that the route names. */
export async function withCalledServices(
  own: FindService,
  callsOf: (findService: FindService) => Call[],
  sources: Sources,
): Promise<FindService> {
  const others = new Map<string, Service | undefined>();
  const find: FindService = (namespace, name) => own(namespace, name) ?? others.get(`${namespace}/${name}`);

  for (let isComplete = false; !isComplete; ) {
    isComplete = true;
    const called = callsOf(find).flatMap(({ caller, to }) => ('service' in to && to.namespace !== caller ? to : []));
    for (const [key, targets] of Map.groupBy(called, ({ namespace, service }) => `${namespace}/${service}`)) {
      if (others.has(key) || others.size >= servicesMax) continue;
      const { namespace, service: name } = targets[0]!;
      const assumed = { metadata: { namespace, name }, spec: { ports: targets.map(({ port }) => ({ port })) } } as Service;
      const found = await sources.find(r.services, namespace, name);
      others.set(key, found ?? ((await sources.lacks(r.services, namespace, name)) ? undefined : assumed));
      // It may name a further one.
      if (found?.spec?.type === 'ExternalName') isComplete = false;
    }
  }
  return find;
}
