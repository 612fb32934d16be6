/** Routes connections and datagrams by TLSRoutes, TCPRoutes and UDPRoutes. In a conflict the oldest route wins. Pure. */
import { asHost } from '../checked.ts';
import { attempt, RoutingError } from '../errors.ts';
import type { Datagrams, Stream } from '../model.ts';
import type { AttachedRoute } from './attachment.ts';
import { modelHost } from './hostnames.ts';
import { works } from './listeners.ts';
import type { Backends } from './rules.ts';

export function streamsOf(routes: readonly AttachedRoute[], backends: Backends): { streams: Stream[]; datagrams: Datagrams[] } {
  const streams = new Map<string, Stream>();
  const datagrams = new Map<number, Datagrams>();
  for (const { kind, route, attachments, dropped } of routes) {
    if (kind === 'HTTPRoute' || kind === 'GRPCRoute') continue;
    const from = { kind, namespace: route.metadata.namespace ?? '' };
    for (const { held, hostnames } of attachments.flatMap(({ listeners }) => listeners)) {
      if (!works(held)) continue;
      const hosts = attempt(() => hostnames.map(modelHost).map(asHost));
      if (hosts instanceof RoutingError) {
        dropped.set(0, hosts.message);
        continue;
      }

      const services = (route.spec.rules?.[0]?.backendRefs ?? []).map((one) => ({
        weight: one.weight ?? 1,
        found: backends.find(from, one, held.identity),
      }));
      const { port, protocol, tls } = held.spec;
      if (kind === 'UDPRoute') {
        const usable = services.flatMap(({ weight, found }) => ('reason' in found ? [] : { ...found, weight }));
        const named = usable.map(({ namespace, service, port: to, weight }) => ({ namespace, service, port: to, weight }));
        if (!datagrams.has(port)) datagrams.set(port, { port, backends: named });
        continue;
      }
      const terminates = protocol === 'TLS' && tls?.mode !== 'Passthrough';
      const weighted = services.map(({ weight, found }) => {
        if ('reason' in found) return { weight };
        const { trust } = found.backendOptions;
        const backendOptions = { protocol: 'tcp' as const, ...(trust && (terminates || protocol !== 'TLS') ? { trust } : {}) };
        return { weight, name: backends.add({ ...found, backendOptions }) };
      });
      for (const host of hosts) {
        const key = `${port} ${host}`;
        if (!streams.has(key)) streams.set(key, { port, host, terminates, backends: weighted });
      }
    }
  }
  return { streams: [...streams.values()], datagrams: [...datagrams.values()] };
}
