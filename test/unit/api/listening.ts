/** A whole API with the built-in kinds on a loopback port, and its clients. */

import { X509Certificate } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import https from 'node:https';
import { createApi } from '../../../src/api/index.ts';
import type { ApiOptions } from '../../../src/api/types.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { systemRandom } from '../../../src/lib/random.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import { userIn } from '../../../src/machinery/access/credentials.ts';
import { serviceUnavailable } from '../../../src/machinery/values/status.ts';
import type { ClusterStore } from '../../../src/store/types.ts';
import { bootstrappedCluster } from './bootstrapped-cluster.ts';
import { type Identity, testCa } from './certificates.ts';
import { MemoryCluster } from './memory-cluster.ts';
import { TestHealth, testKinds } from './widgets.ts';

export interface HttpResponse {
  code: number;
  headers: IncomingMessage['headers'];
  text: string;
  json<T = Record<string, unknown>>(): T;
}

export interface RequestOptions {
  method?: string;
  headers?: Record<string, string>;
  body?: string | Buffer;
}

interface Options extends Partial<Omit<ApiOptions, 'store'>> {
  /** A store that another API has served before. */
  store?: MemoryCluster;
  issuer?: Awaited<ReturnType<typeof testCa>>;
  /** Adds a layer between the API and the store. */
  above?: (store: MemoryCluster) => Promise<ClusterStore>;
}

async function identitiesOf(ca: Awaited<ReturnType<typeof testCa>>) {
  return {
    issuer: ca,
    server: await ca.issue('CN=server'),
    admin: await ca.issue('CN=admin, O=system:masters'),
  };
}

/** One shared CA: issuing its certificates takes a fifth of a new API's setup time. */
let made: ReturnType<typeof identitiesOf> | undefined;
function ours() {
  made ??= testCa().then(identitiesOf);
  return made;
}

/** Creation time of this process's clusters. */
const nowMs = systemClock.wallMs();

export async function listeningApi({ store: given, issuer: known, above, ...options }: Options = {}) {
  const store = given ?? (above ? await MemoryCluster.open() : await bootstrappedCluster(nowMs));
  const api = createApi({
    store: above ? await above(store) : store,
    kinds: testKinds,
    agents: { connect: async () => Promise.reject(serviceUnavailable('no agent here')) },
    nodeHealth: new TestHealth(),
    clock: systemClock,
    random: systemRandom,
    logger: silentLogger,
    serviceCidr: '10.43.0.0/16',
    nodePortRange: { from: 30_000, to: 32_767 },
    ...options,
  });
  await api.bootstrap(AbortSignal.timeout(240_000));
  const { issuer, server, admin } = await (known ? identitiesOf(known) : ours());
  // The first use of a certificate causes a write, which no test expects.
  const user = userIn(new X509Certificate(admin.cert).toLegacyObject());
  if (user) await api.certificates.noteUse(user, AbortSignal.timeout(240_000));
  const certificateFor = async (names: readonly string[]) => ({
    ca: issuer.ca,
    ...(await issuer.issue(
      'CN=server',
      names.filter((name) => name !== '127.0.0.1'),
    )),
  });
  const port = await api.listen({ host: '127.0.0.1', port: 0, tls: { ca: issuer.ca, ...server }, certificateFor });
  const agentOf = (identity?: Identity) => new https.Agent({ keepAlive: true, ca: issuer.ca, ...identity });
  const agents = { admin: agentOf(admin), nobody: agentOf() };
  const extra: https.Agent[] = [];

  /** Returns the whole response. `as` selects another client certificate. */
  async function request(
    path: string,
    { method = 'GET', headers = {}, body }: RequestOptions = {},
    agent = agents.admin,
  ): Promise<HttpResponse> {
    const response = await open(path, { method, headers, body }, agent);
    const chunks: Buffer[] = [];
    for await (const chunk of response) chunks.push(chunk as Buffer);
    const text = Buffer.concat(chunks).toString('utf8');
    return { code: response.statusCode ?? 0, headers: response.headers, text, json: () => JSON.parse(text) };
  }

  function open(
    path: string,
    { method = 'GET', headers = {}, body }: RequestOptions = {},
    agent = agents.admin,
  ): Promise<IncomingMessage> {
    return new Promise((resolve, reject) => {
      // Node.js omits it for DELETE, which kubectl sends with a body.
      const length = body === undefined ? {} : { 'content-length': String(Buffer.byteLength(body)) };
      const outgoing = https.request(
        { host: '127.0.0.1', port, path, method, headers: { ...length, ...headers }, agent },
        resolve,
      );
      outgoing.on('error', reject);
      outgoing.end(body);
    });
  }

  return {
    api,
    store,
    port,
    issuer,
    admin,
    agents,
    request,
    open,
    as: (identity: Identity) => {
      const agent = agentOf(identity);
      extra.push(agent);
      return agent;
    },
    async close() {
      for (const agent of [...Object.values(agents), ...extra]) agent.destroy();
      await api.close();
    },
  };
}

export type ListeningApi = Awaited<ReturnType<typeof listeningApi>>;
