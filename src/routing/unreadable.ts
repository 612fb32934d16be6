/** The outcome of an IngressRoute or a Gateway route that cannot be read. Its fields may have any type, so its text is searched. Pure. */
import type { KubeObject } from '../machinery/kinds/types.ts';
import type { RoutingError } from './errors.ts';
import { claimedHosts, closingProblems, type Refused } from './outcomes.ts';
import { notServedProblem, type RoutingProblem } from './problems.ts';
import { fieldsIn } from './values.ts';

/** The hosts of a Traefik rule that may not parse, in any kind of quotes. Empty if it may match others too. */
export function hostsInRule(rule: string): string[] {
  if (/HostRegexp|![\s(]*Host/i.test(rule)) return [];

  const lists: string[] = [];
  // For each open parenthesis: whether its current alternative names a host, and whether all earlier ones did.
  const levels = [{ isNamed: false, wereNamed: true }];
  for (const [token, list] of rule.matchAll(/\bHost(?:Header)?\(([^()]*)\)|\|\||[()]/gi)) {
    const level = levels.at(-1)!;
    if (list !== undefined) {
      lists.push(list);
      level.isNamed = true;
    } else if (token === '||') Object.assign(level, { isNamed: false, wereNamed: level.wereNamed && level.isNamed });
    else if (token === '(') levels.push({ isNamed: false, wereNamed: true });
    else if (levels.length > 1) {
      levels.pop();
      levels.at(-1)!.isNamed ||= level.isNamed && level.wereNamed;
    }
  }

  const isNamed = levels[0]!.isNamed && levels.every(({ wereNamed }) => wereNamed);
  return isNamed ? lists.flatMap((list) => list.match(/[\w*][\w.*-]*/g) ?? ['']) : [];
}

const itemsIn = (value: unknown): unknown[] => [value ?? []].flat();
const nameIn = (value: unknown) => (typeof value === 'string' ? value : '');

const traefikGuard = /"(middlewares|options)":(?!\[\]|\{\}|null|"")/;

function ingressRouteHosts(spec: unknown): string[] {
  const { routes, tls = null } = fieldsIn(spec);
  const mayBeGuarded = (rule: unknown) => traefikGuard.test(JSON.stringify([rule]));
  const rules = mayBeGuarded(tls) ? itemsIn(routes) : itemsIn(routes).filter(mayBeGuarded);
  const lists = rules.map((rule) => hostsInRule(nameIn(fieldsIn(rule).match)));
  return lists.some(({ length }) => length === 0) ? [] : lists.flat();
}

const gatewayRouteHosts = (spec: unknown) => itemsIn(fieldsIn(spec).hostnames).map((one) => nameIn(one).replace(/^\*\./, '**.'));

const gatewayRoute = { guard: /"(ExtensionRef|ExternalAuth)"/i, hostsIn: gatewayRouteHosts };
const searches = new Map([
  ['IngressRoute', { guard: traefikGuard, hostsIn: ingressRouteHosts }],
  ['HTTPRoute', gatewayRoute],
  ['GRPCRoute', gatewayRoute],
]);

export function refusedWhole(kind: string, object: KubeObject): Refused {
  const { spec = null } = object as { spec?: unknown };
  const search = searches.get(kind);
  return {
    hosts: claimedHosts(object.metadata.namespace ?? '', search?.hostsIn(spec) ?? []),
    accessRules: search?.guard.exec(JSON.stringify(spec))?.[1] ?? '',
    refused: { why: 'it is not served' },
  };
}

export const unreadableProblems = (kind: string, object: KubeObject, error: RoutingError): RoutingProblem[] => [
  notServedProblem(error),
  ...closingProblems(refusedWhole(kind, object)),
];
