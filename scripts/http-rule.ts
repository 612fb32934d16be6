/** HTTP that leaves the cluster goes through src/lib/http, so that it follows the proxy variables. */

/** Files that make requests themselves, grouped by why they may. */
const ownClients = [
  // The client itself, and the browser.
  ...['src/lib/http/', 'src/ui/'],
  // They get their outgoing connections from src/lib/http.
  ...['src/api/upstream/upstream.ts', 'src/backup/targets/s3-client.ts', 'src/machinery/client/http-client.ts'],
  // They reach only this node or other nodes, and must never use a proxy.
  'src/agent/fencing/lease-watch.ts',
  'src/agent/server/cri-sessions.ts',
  'src/api/clients/caller-client.ts',
  'src/api/relay/',
  'src/api/streams/agent-link.ts',
  'src/cluster/backup/linux/agent-images.ts',
  'src/cluster/membership/workers/cluster-relay.ts',
  'src/doctor/peers.ts',
  'src/local-cluster/stall.ts',
  'src/machinery/client/socket-get.ts',
  'src/network/dns/cluster-dns.ts',
  'src/network/ingress/haproxy.ts',
  'src/peer/endpoint-sync-barrier.ts',
  'src/rpc/control-client.ts',
];

const clientUses = [
  /^import (?!type)[^;]*\b(request|get|connect)\b[^;]* from 'node:http[s2]?'/m,
  /\bhttp[s2]?\.(request|get|connect)\b|\bnew (https?\.Agent|WebSocket)\(|\bglobalThis\.fetch\b/,
  /^import (?!type)[^;]* from 'undici'|\bimport\('(undici|node:https?)'\)/m,
];

export function hasOwnHttpClient(file: string, text: string): boolean {
  if (ownClients.some((path) => file.startsWith(path))) return false;

  const declaresFetch = /\bfetch: \(|\b(const|function|async) fetch\b/.test(text);
  const callsFetch = !declaresFetch && /(?<![\w.#])fetch\(/.test(text);
  return callsFetch || clientUses.some((pattern) => pattern.test(text));
}
