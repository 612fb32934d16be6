/** A worker's API endpoints. They only pass bytes on to a control-plane node, so nothing here grows with the cluster. */
import { createRelay } from '../api/index.ts';
import type { ClusterRelay } from '../cluster/membership/workers/cluster-relay.ts';
import type { PartContext, Task } from '../cluster/part.ts';
import type { Listener } from '../host/host.ts';
import { retry } from '../lib/async/retry.ts';
import { errorMessage } from '../lib/errors.ts';
import type { MemberRecord, SettingsRecord } from '../records/cluster-records.ts';
import { ApiProxy } from './api-proxy.ts';
import { agentUser, servedNames } from './certificates.ts';
import type { Platform } from './platform.ts';

const retryMs = 500;

type Node = PartContext & Platform & { relay: ClusterRelay };

export async function agentApiPart({ config, paths, relay, listenApiSocket, signal, defer, clock, logger }: Node): Promise<void> {
  const server = createRelay({
    connect: (stop) => relay.connect('door-api', AbortSignal.any([stop, signal])),
    clock,
    logger: logger.child({ part: 'relay' }),
  });
  defer(() => server.close());
  await listenApiSocket(server, paths.apiSocket, agentUser(config));
}

/** Opens the API port in the background, as soon as a control-plane node responds. */
export function apiProxyPart(node: Node & { self: MemberRecord; certificate: Task }) {
  const { config, relay, self, signal, clock, logger } = node;
  const proxy = new ApiProxy(relay, clock, logger.child({ part: 'clients' }));
  let listener: Listener | undefined;
  node.defer(() => proxy.close());
  node.defer(() => listener?.close());
  let settings: SettingsRecord | undefined;
  const serving = serve().catch((error: unknown) => {
    if (!signal.aborted) node.onFatal(`failed to serve the API: ${errorMessage(error)}`);
  });
  node.defer(() => serving);
  return { clusterSettings: () => settings };

  async function serve(): Promise<void> {
    await untilResponse("updating this node's member record", () => relay.putRecord(self, signal));
    settings = (await untilResponse('reading the cluster settings', () => relay.facts(signal))).settings;
    node.certificate.start();
    const names = servedNames(config, settings, node.host.network);
    listener = await node.listenTcp(config.api, (client, address) => void proxy.accept(client, address, names));
    // Otherwise the leader does it later.
    await relay.serves(config.nodeName, signal).catch((error: unknown) => {
      logger.debug({ error }, 'failed to add this node to the endpoints of the kubernetes Service');
    });
  }

  /** Retries until the daemon stops: the control plane may be down for long. */
  function untilResponse<T>(what: string, call: () => Promise<T>): Promise<T> {
    const onRetry = (error: unknown) =>
      logger.warn({ what, error: errorMessage(error) }, 'no control-plane node is reachable yet');
    return retry({ clock, delayMs: retryMs, onRetry, signal }, call);
  }
}
