import type { Routing } from './model.ts';

/** Merges routing tables. In a conflict the first wins. */
export function merged(...routings: readonly Routing[]): Routing {
  const all = <K extends keyof Routing>(key: K) => routings.flatMap((one) => one[key] as unknown[]) as Routing[K];
  const ports = Map.groupBy(all('ports'), ({ port, scope }) => `${port} ${scope}`);
  const userLists = new Map(all('userLists').map((list) => [list.name, list]));
  const backends = new Map(all('backends').map((backend) => [backend.name, backend]));
  return {
    ports: [...ports.values()].map((same) => {
      const { port, scope } = same[0]!;
      const [clients, ...others] = new Set(same.map((one) => one.clients));
      const checked = clients && others.length === 0 ? { clients } : {};
      return { port, web: same.some(({ web }) => web), tls: same.some(({ tls }) => tls), ...checked, ...(scope && { scope }) };
    }),
    routes: all('routes'),
    backends: [...backends.values()],
    certificates: all('certificates'),
    userLists: [...userLists.values()],
    streams: all('streams'),
    datagrams: all('datagrams'),
    refused: routings.flatMap(({ refused = [] }) => refused),
  };
}
