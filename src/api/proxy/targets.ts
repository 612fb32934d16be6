/**
 * Resolves the `proxy` subresource of pods, services and nodes. Names are `[SCHEME:]NAME[:PORT]`, with a number or a name as the port.
 * Connections use the cluster's own network, so the target's certificate is not verified.
 */
import type { OutgoingHttpHeaders } from 'node:http';
import type { KubeObject, Node, Pod } from '../../machinery/kinds/types.ts';
import {
  agentPath,
  isAllowedAgentRequest,
  isMonitoringPath,
  kubeletPort,
  normalizedPath,
} from '../../machinery/nodes/kubelet-paths.ts';
import { badRequest, failure } from '../../machinery/values/status.ts';
import { methodNotAllowed, type Registry } from '../registry.ts';
import { requireAccess } from '../requests/authorization.ts';
import type { NamedTarget } from '../requests/types.ts';
import { type Destination, podOfService } from '../upstream/destinations.ts';
import type { Server } from '../upstream/upstream.ts';
import type { Forwarding } from './forward.ts';

const defaultPort = { http: 80, https: 443 };

interface Wanted {
  scheme: 'http' | 'https';
  name: string;
  port: string;
}

/** StatusError 400 when the name is malformed. */
export function parseProxyName(text: string): Wanted {
  const parts = text.split(':');
  const [scheme, name, port] = parts.length === 3 ? parts : ['', parts[0], parts[1] ?? ''];
  if (parts.length > 3 || !name || !['', 'http', 'https'].includes(scheme ?? '')) {
    throw badRequest(`invalid request ${JSON.stringify(text)}`);
  }
  return { scheme: scheme === 'https' ? 'https' : 'http', name, port: port ?? '' };
}

/** The path after `/proxy`, as it was sent; '' when there is none. */
export function proxiedPath(path: string): string {
  const match = /^\/+api\/+v1\/+(?:namespaces\/+[^/]+\/+(?:pods|services)|nodes)\/+[^/]+\/+proxy(\/.*)?$/.exec(path);
  return match?.[1] ?? '';
}

/** StatusError 404 when the object does not exist, 400 or 503 when there is nothing to connect to, or the error of admission. */
export async function proxyTarget(
  registry: Registry,
  target: NamedTarget,
  line: { method: string; path: string; search: string },
): Promise<Forwarding> {
  const wanted = parseProxyName(target.name);
  const { object } = await registry.get({ ...target, name: wanted.name, subresource: undefined });
  const { kind } = target.resolved.kind;
  const rest = proxiedPath(line.path);
  const options: KubeObject & { path: string } = {
    apiVersion: 'v1',
    kind: `${kind}ProxyOptions`,
    metadata: { name: wanted.name },
    path: rest,
  };
  await registry.connect({ ...target, name: wanted.name }, options);
  const destination = destinationOf(registry, target, wanted, object);
  const own = destination.type === 'agent' ? pathAtAgent(registry, target, line.method, rest) : rest || '/';
  const prefix = line.path.slice(0, line.path.length - rest.length);
  const host = hostOf(destination);
  return {
    server: serverOf(destination, wanted, `${kind}:${object.metadata.uid}:${target.name}`),
    path: `${own}${line.search}`,
    headers: { host, ...forwardedBy(line.path) },
    site: { path: `${prefix}/`, ownLink: (url) => ownLink(url, { prefix, host }) },
  };
}

/** StatusError 403 or 405 when the user may not request it. */
function pathAtAgent({ context }: Registry, { user, name }: NamedTarget, method: string, rest: string): string {
  const path = normalizedPath(rest);
  // An imported image can replace that of any pod, so only a cluster administrator may restore one.
  if (method === 'POST' && /^\/restore\/(images|images\/pin|image-blobs\/content)$/.test(path)) {
    requireAccess(context.access.authorizer, { user, verb: '*', group: '*', resource: '*' });
    return path.slice('/restore'.length);
  }

  if (!isAllowedAgentRequest(method, path)) throw methodNotAllowed();
  // `get` permission is for monitoring only. Reading volumes and images requires the same permission as writing them.
  if (!isMonitoringPath(path)) {
    requireAccess(context.access.authorizer, { user, verb: 'create', group: '', resource: 'nodes', subresource: 'proxy', name });
  }
  return agentPath(path);
}

/** Each pod of a Service has its own connections: an idle one to a dead node stays open for a while, and must get no request. */
function serverOf(destination: Destination, { scheme, name }: Wanted, key: string): Server {
  const server = { key: `${key}:${JSON.stringify(destination)}`, destination: () => destination, isHeld: true };
  if (destination.type === 'agent' || scheme === 'http') return server;
  return { ...server, tls: { insecure: true, serverName: name } };
}

function forwardedBy(path: string): OutgoingHttpHeaders {
  return { 'x-forwarded-uri': path, 'x-forwarded-proto': 'https' };
}

function hostOf(destination: Destination): string {
  if (destination.type === 'agent') return 'agent';
  return destination.type === 'pod' ? `${destination.pod}:${destination.port}` : `${destination.host}:${destination.port}`;
}

function destinationOf({ context }: Registry, target: NamedTarget, wanted: Wanted, object: KubeObject): Destination {
  const { namespace = '' } = target;
  switch (target.resolved.kind.plural) {
    case 'pods':
      return podDestination(object as Pod, wanted);
    case 'services':
      return podOfService(context, { namespace, name: wanted.name, port: wanted.port });
    default:
      return nodeDestination(object as Node, wanted);
  }
}

function podDestination(pod: Pod, { scheme, port }: Wanted): Destination {
  const { name, namespace = '' } = pod.metadata;
  const nodeName = pod.spec?.nodeName;
  if (!nodeName) throw badRequest(`pod ${name} does not have a host assigned`);
  const ports = (pod.spec?.containers ?? []).flatMap((container) => container.ports ?? []);
  const named = ports.find((candidate) => candidate.name === port)?.containerPort;
  const number = port === '' ? (ports[0]?.containerPort ?? defaultPort[scheme]) : (named ?? Number(port));
  return { type: 'pod', nodeName, namespace, pod: name, port: validPort(number, port) };
}

/** The agent is reached without its kubelet port, which may be closed. */
function nodeDestination(node: Node, { port }: Wanted): Destination {
  const { name } = node.metadata;
  const ownPort = node.status?.daemonEndpoints?.kubeletEndpoint?.Port;
  if (['', kubeletPort, ownPort].some((known) => String(known) === port)) return { type: 'agent', nodeName: name };
  const address = node.status?.addresses?.find(({ type }) => type === 'InternalIP')?.address;
  if (!address) throw failure(503, 'ServiceUnavailable', `node ${name} has no address`);
  // The node reports this address itself, so it is untrusted.
  return { type: 'address', host: address, port: validPort(Number(port), port), guarded: true };
}

function validPort(port: number, text: string): number {
  if (Number.isInteger(port) && port >= 1 && port <= 65_535) return port;
  throw badRequest(`invalid port ${JSON.stringify(text)}`);
}

/** Rewrites a server's link to itself to point through the proxy, unless the server has done so using X-Forwarded-Uri. */
function ownLink(text: string, { prefix, host }: { prefix: string; host: string }): string {
  const isPath = text.startsWith('/') && !text.startsWith('//');
  const url = URL.parse(text);
  if (!isPath && url?.host !== host) return text;
  const path = isPath || !url ? text : `${url.pathname}${url.search}${url.hash}`;
  return path.startsWith(`${prefix}/`) ? path : `${prefix}${path}`;
}
