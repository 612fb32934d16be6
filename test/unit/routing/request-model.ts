/** Follows a request through a routing table as the proxy does, for a client from outside without credentials. */
import ipaddr from 'ipaddr.js';
import type { BackendOptions, Condition, Route, Routing } from '../../../src/routing/model.ts';

export interface ModelRequest {
  port: number;
  host: string;
  path: string;
}

export const clientRange = '203.0.113.0/24';
const client = ipaddr.parse('203.0.113.9') as ipaddr.IPv4;
const hasClient = (range: string) =>
  !range.includes(':') && client.match(ipaddr.IPv4.parseCIDR(range.includes('/') ? range : `${range}/32`));

function fits(condition: Condition, { host, path }: ModelRequest): boolean {
  const starts = (expression: string, text: string) => {
    try {
      return new RegExp(`^(?:${expression})`).test(text);
    } catch (error) {
      // The proxy also gives up on an expression that is too large.
      if (!String(error).includes('too large')) throw error;
      return condition.orUndecided === true;
    }
  };
  const whole = (expression: string, text: string) => starts(`(?:${expression})$`, text);
  switch (condition.what) {
    case 'host':
      return condition.regular ? whole(condition.value, host) : condition.value === host;
    case 'path':
      return whole(condition.value, path);
    case 'location':
      return starts(condition.value, path);
    case 'path-is':
      return path === condition.value;
    case 'path-start':
      return path.startsWith(condition.value);
    case 'path-end':
      return path.endsWith(condition.value);
    case 'method':
      return condition.value === 'GET';
    case 'source':
      return hasClient(condition.value);
    default:
      return false;
  }
}

function matches(route: Route, request: ModelRequest): boolean {
  const { port, host, path } = request;
  const isHost =
    [host, '*', host.replace(/^[^.]+/, '*')].includes(route.host) ||
    (/^\*\*/.test(route.host) && host.endsWith(route.host.slice(2)));
  const isPath = route.exact ? path === route.path : `${path}/`.startsWith(`${route.path}/`);
  const holds = (one: Condition) => fits(one, request) !== Boolean(one.not);
  return (route.port ?? port) === port && isHost && isPath && (route.when ?? []).every(holds);
}

const priorityOf = ({ priority, host, path }: Route) =>
  priority ?? (host === '*' ? 0 : host.length + 12) + Math.max(path.length, 1) + 14;
const nearness = ({ host }: Route) => (host === '*' ? 0 : host.startsWith('*') ? host.length : 1_000);

const stops = ({ sources, denied, login, key, signIn, isChecked, answer, hosts }: BackendOptions, { host }: ModelRequest) =>
  Boolean(login || key || signIn || isChecked || answer) ||
  sources?.some(hasClient) === false ||
  denied?.some(hasClient) ||
  hosts?.some((one) => one === host) === false;

/** The Service that gets the request, if any. */
export function serviceFor({ routes, backends }: Routing, request: ModelRequest): string | undefined {
  const matching = routes.filter((one) => matches(one, request));
  const [nearest] = matching.toSorted(
    (a, b) => nearness(b) - nearness(a) || Number(b.exact) - Number(a.exact) || b.path.length - a.path.length,
  );
  if (!nearest) return undefined;

  const [route] = [nearest, ...matching.filter((one) => one.priority !== undefined)].sort(
    (a, b) => priorityOf(b) - priorityOf(a),
  );
  const backend = backends.find(({ name }) => name === route!.backend);
  const isStopped = !backend || (route!.toTls && request.port === 80) || stops(backend.backendOptions, request);
  return isStopped ? undefined : backend.service || undefined;
}
