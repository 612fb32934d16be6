/** Finds what a route calls outside of its namespace, such as its auth server: Services and host names. */
import { isIP } from 'node:net';
import type { KubeObject, Service } from '../../machinery/kinds/types.ts';
import * as r from '../../machinery/resources/resources.ts';
import { listed, sinceText } from '../../machinery/values/words.ts';
import type { Call } from '../../network/index.ts';
import type { FindService } from '../../routing/finders.ts';
import { type Cause, cause } from '../explanation.ts';
import { eventTimeMs, type Sources } from '../sources.ts';
import type { KnownProblems } from './routing-problems.ts';

/** Of a route with more, the others count as missing. */
const servicesMax = 100;

export const effects = {
  'auth server': 'requests that need it are denied',
  'error pages': 'they are not shown',
  backend: 'it gets no requests',
};

export const hostNameOf = ({ to }: Call): string | undefined => ('name' in to && !isIP(to.name) ? to.name : undefined);

/** Adds them to `own`. One that the caller may not read is taken to exist, with the ports that the route names. */
export async function withCalledServices(
  own: FindService,
  callsOf: (findService: FindService) => Call[],
  sources: Sources,
): Promise<{ find: FindService; unreadAuthServers: string[] }> {
  const others = new Map<string, Service | undefined>();
  const unread = new Set<string>();
  const find: FindService = (namespace, name) => own(namespace, name) ?? others.get(`${namespace}/${name}`);

  for (let isComplete = false; !isComplete;) {
    isComplete = true;
    const called = callsOf(find).flatMap(({ caller, to }) => ('service' in to && to.namespace !== caller ? to : []));
    for (const [key, targets] of Map.groupBy(called, ({ namespace, service }) => `${namespace}/${service}`)) {
      if (others.has(key) || others.size >= servicesMax) continue;
      const { namespace, service: name } = targets[0]!;
      const assumed = { metadata: { namespace, name }, spec: { ports: targets.map(({ port }) => ({ port })) } } as Service;
      const found = await sources.find(r.services, namespace, name);
      others.set(key, found ?? ((await sources.lacks(r.services, namespace, name)) ? undefined : assumed));
      if (others.get(key) === assumed) unread.add(key);
      // It may name a further one.
      if (found?.spec?.type === 'ExternalName') isComplete = false;
    }
  }

  const authServers = callsOf(find).flatMap(({ purpose, to }) =>
    purpose === 'auth server' && 'service' in to ? `${to.namespace}/${to.service}` : [],
  );
  return { find, unreadAuthServers: [...unread].filter((key) => authServers.includes(key)) };
}

/** The route's Event may be outdated, so it is quoted, but is no cause. */
export async function withUnreadAuthServers(
  known: KnownProblems,
  unread: readonly string[],
  route: KubeObject,
  sources: Sources,
): Promise<KnownProblems> {
  if (unread.length === 0) return known;

  const doubt = `its auth server is the Service ${listed(unread)}, which you have no permission to read: if it is missing or down, requests get HTTP 503`;
  const event = (await sources.events(route)).find(({ reason }) => reason === 'SignInMissing');
  const quoted = event ? [`a Warning Event of ${sinceText(eventTimeMs(event), sources.nowMs)} ago says: ${event.message}`] : [];
  return { ...known, open: [...known.open, doubt, ...quoted], isPerhapsClosed: true };
}

/** `calls` must name only what the caller may see. */
export async function unknownNameCauses(calls: readonly Call[], sources: Sources): Promise<Cause[]> {
  const causes = [...Map.groupBy(calls, hostNameOf)].map(async ([name, [call]]) => {
    if (!name || !call || (await sources.resolve(name))?.length !== 0) return [];
    const why = `the node's DNS gives no IPv4 address for its ${call.purpose} ${name}, so ${effects[call.purpose]}`;
    return [cause('name-unknown', why, 'correct that name')];
  });
  return (await Promise.all(causes)).flat();
}
