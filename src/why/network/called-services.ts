/** Checks what a route calls, such as its auth server. The result does not depend on a namespace that the user may not read. */
import type { KubeObject, Service } from '../../machinery/kinds/types.ts';
import * as r from '../../machinery/resources/resources.ts';
import { isDns1123Label } from '../../machinery/values/names.ts';
import { type Call, portOf } from '../../network/index.ts';
import type { FindService } from '../../routing/finders.ts';
import { unavailableText } from '../../routing/problems.ts';
import { type Cause, cause } from '../explanation.ts';
import type { Sources } from '../sources.ts';
import { blockedCalls } from './blocked-calls.ts';
import { effects, hostNameOf, targetText } from './call-words.ts';
import { type KnownProblems, withCauses } from './routing-problems.ts';

/** Of a route with more, the others count as missing. */
const servicesMax = 100;

export interface CheckedCalls {
  /** Also finds the called Services of other namespaces. One that the user may not read is taken to exist. */
  find: FindService;
  causes: Cause[];
  /** The calls that the user has no permission to check. */
  unchecked: Call[];
}

export async function checkCalls(
  { metadata: { namespace = '' } }: KubeObject,
  own: FindService,
  callsOf: (findService: FindService) => Call[],
  sources: Sources,
): Promise<CheckedCalls> {
  const { find, assumed } = await withCalledServices(namespace, own, callsOf, sources);
  const calls = callsOf(find);
  const isUnread = ({ to }: Call) => 'service' in to && assumed.has(find(to.namespace, to.service));
  const read = calls.filter((call) => !isUnread(call));

  const blocked = await blockedCalls(namespace, read, sources);
  const missing = read.flatMap((call) => missingServiceCause(namespace, call, find) ?? []);
  return {
    find,
    causes: [
      ...new Map(missing.map((one) => [one.why, one])).values(),
      ...(await unknownNameCauses(read, sources)),
      ...blocked.causes,
    ],
    unchecked: [...calls.filter(isUnread), ...blocked.unjudged],
  };
}

export function withCheckedCalls(known: KnownProblems, { causes, unchecked }: CheckedCalls): KnownProblems {
  const doubts = unchecked.map(
    (call) =>
      `you have no permission to check ${targetText(call)}: if that is missing or down, or NetworkPolicies keep namespace ${call.caller} from it, ${effects[call.purpose]}. An administrator's \`kontiki why\` shows which, and the policy to add`,
  );
  return {
    ...withCauses(known, causes),
    open: [...known.open, ...new Set(doubts)],
    isPerhapsClosed: known.isPerhapsClosed || unchecked.some(({ purpose }) => purpose !== 'error pages'),
  };
}

async function withCalledServices(
  routeNamespace: string,
  own: FindService,
  callsOf: (findService: FindService) => Call[],
  sources: Sources,
): Promise<{ find: FindService; assumed: ReadonlySet<Service | undefined> }> {
  const others = new Map<string, Service | undefined>();
  const assumed = new Set<Service>();
  const find: FindService = (namespace, name) => own(namespace, name) ?? others.get(`${namespace}/${name}`);

  for (let isComplete = false; !isComplete;) {
    isComplete = true;
    for (const [key, calls] of Map.groupBy(callsOf(find), serviceKeyIn)) {
      const [namespace = '', name = ''] = key?.split('/') ?? [];
      if (!key || namespace === routeNamespace || own(namespace, name) || others.has(key) || others.size >= servicesMax) continue;

      const found = await sources.find(r.services, namespace, name);
      others.set(key, found);
      // It may name a further one.
      if (found?.spec?.type === 'ExternalName') isComplete = false;
      if (found || (await sources.lacks(r.services, namespace, name))) continue;

      const host = hostNameOf(calls[0]!);
      if (host && (await sources.resolve(host))?.length !== 0) continue;
      const service = { metadata: { namespace, name }, spec: { ports: calls.map(({ to }) => ({ port: to.port })) } } as Service;
      others.set(key, service);
      assumed.add(service);
    }
  }
  return { find, assumed };
}

/** The Service that a subrequest may go to. An auth server's name with one dot is `SERVICE.NAMESPACE` if that exists, or else a host. */
function serviceKeyIn({ purpose, to }: Call): string | undefined {
  if (purpose === 'backend') return undefined;
  if ('service' in to) return `${to.namespace}/${to.service}`;

  const labels = to.name.split('.');
  return labels.length === 2 && labels.flatMap(isDns1123Label).length === 0 ? labels.reverse().join('/') : undefined;
}

/** The routing reports only the Services of the route's own namespace. */
function missingServiceCause(routeNamespace: string, { purpose, to }: Call, find: FindService): Cause | undefined {
  if (purpose === 'backend' || !('service' in to) || to.namespace === routeNamespace) return undefined;

  const service = find(to.namespace, to.service);
  const isAlias = service?.spec?.type === 'ExternalName';
  if (service && !isAlias && portOf(service, to.port)) return undefined;

  const fault = isAlias
    ? `the externalName of Service ${to.namespace}/${to.service} is unusable`
    : unavailableText(to.namespace, to.service, to.port);
  return cause(
    'route-closed',
    `it cannot reach its ${purpose}, so ${effects[purpose]}: ${fault}`,
    'correct that Service or its name',
  );
}

async function unknownNameCauses(calls: readonly Call[], sources: Sources): Promise<Cause[]> {
  const causes = [...Map.groupBy(calls, hostNameOf)].map(async ([name, [call]]) => {
    if (!name || !call || (await sources.resolve(name))?.length !== 0) return [];
    const why = `the node's DNS gives no IPv4 address for its ${call.purpose} ${name}, so ${effects[call.purpose]}`;
    return [cause('name-unknown', why, 'correct that name')];
  });
  return (await Promise.all(causes)).flat();
}
