/** The real in-memory API for a test node. Unlike `testClient`, it runs in real time, as the node's containers do. */
import { createApi } from '../../../../src/api/index.ts';
import { kinds } from '../../../../src/api/kinds/index.ts';
import { agentUser } from '../../../../src/daemon/certificates.ts';
import type { Logger } from '../../../../src/lib/logging/logger.ts';
import { systemRandom } from '../../../../src/lib/random.ts';
import { systemClock } from '../../../../src/lib/time/clock.ts';
import type { Client, WatchEvent, WatchOptions } from '../../../../src/machinery/client/client.ts';
import type { KubeObject, TokenRequest } from '../../../../src/machinery/kinds/types.ts';
import { type Resource, services } from '../../../../src/machinery/resources/resources.ts';
import { serviceUnavailable } from '../../../../src/machinery/values/status.ts';
import { bootstrappedCluster } from '../../../unit/api/bootstrapped-cluster.ts';
import type { MemoryCluster } from '../../../unit/api/memory-cluster.ts';
import { TestClient } from '../../../unit/api/test-client.ts';
import { TestHealth } from '../../../unit/api/widgets.ts';

export interface LabApi {
  admin: TestClient;
  node: NodeClient;
  close(): Promise<void>;
}

/** The same for all labs of a process, so that it bootstraps only once. */
const bootstrapMs = Date.now();
const serviceCidr = '10.43.0.0/16';

export async function openLabApi(nodeName: string, logger: Logger): Promise<LabApi> {
  const store = await bootstrappedCluster(bootstrapMs, { serviceCidr });
  const api = createApi({
    store,
    kinds,
    agents: { connect: () => Promise.reject(serviceUnavailable("use the agent's socket")) },
    nodeHealth: new TestHealth(),
    clock: systemClock,
    random: systemRandom,
    logger,
    serviceCidr,
    nodePortRange: { from: 30_000, to: 32_767 },
  });
  const admin = new TestClient(api.client(), store);

  // Otherwise the agent would start a DNS server, on an address that the lab's network lacks.
  await admin.delete(services, 'kube-dns', { namespace: 'kube-system' });

  return { admin, node: new NodeClient(api.client(agentUser({ nodeName })), store), close: () => api.close() };
}

/** Adds outages and short-lived tokens. */
export class NodeClient extends TestClient {
  /** If set, the reported lifetime of service account tokens. The API issues none for less than ten minutes. */
  tokenMs: number | undefined;
  #connection = new AbortController();

  constructor(client: Client, store: MemoryCluster) {
    super(client, store);

    const { create } = this;
    this.create = async (resource, object, options) => {
      const created = await create(resource, object, options);
      if (resource.kind !== 'TokenRequest' || this.tokenMs === undefined) return created;

      const expirationTimestamp = new Date(Date.now() + this.tokenMs).toISOString();
      return { ...created, status: { ...(created as KubeObject as TokenRequest).status, expirationTimestamp } };
    };
  }

  /** Fails open watches, and all requests until `reconnect`. Replaces `intercept`. */
  disconnect(): void {
    const error = serviceUnavailable('the API is unreachable');
    this.intercept = () => Promise.reject(error);
    this.#connection.abort(error);
  }

  reconnect(): void {
    this.intercept = undefined;
    this.#connection = new AbortController();
  }

  override watch<T extends KubeObject>(resource: Resource<T>, options: WatchOptions): AsyncIterable<WatchEvent<T>> {
    return super.watch(resource, { ...options, signal: AbortSignal.any([options.signal, this.#connection.signal]) });
  }
}
