/**
 * A simulated worker without processes that speaks the real protocol: it joins with a token, sends heartbeats, requests its
 * lease, watches what an agent watches, and has pods (fleet-pods.ts). It parses an event only if its reaction depends on it.
 */
import http from 'node:http';
import type { Duplex } from 'node:stream';
import { setTimeout as wait } from 'node:timers/promises';
import { SharedConnection } from '../src/api/relay/shared-connection.ts';
import { joinCluster } from '../src/cluster/membership/join/join.ts';
import { ClusterRelay } from '../src/cluster/membership/workers/cluster-relay.ts';
import { memberFeed } from '../src/cluster/membership/workers/feed.ts';
import type { Summary } from '../src/gossip/agent-summary.ts';
import { linuxHost } from '../src/host/linux/index.ts';
import { errorMessage } from '../src/lib/errors.ts';
import { createLogger } from '../src/lib/logging/logger.ts';
import { systemRandom as random, systemRandom } from '../src/lib/random.ts';
import { daemonClock } from '../src/lib/time/aligned-clock.ts';
import { Backoff, jittered } from '../src/lib/time/backoff.ts';
import type { ListOptions } from '../src/machinery/client/client.ts';
import { createHttpClient, type HttpClient } from '../src/machinery/client/http-client.ts';
import type { Node } from '../src/machinery/kinds/types.ts';
import * as r from '../src/machinery/resources/resources.ts';
import { unless } from '../src/machinery/values/status.ts';
import { createPeer } from '../src/peer/peer.ts';
import type { Member } from '../src/peer/peer-protocol.ts';
import { SoleLeader, SolePeriod } from '../src/peer/sole-leader.ts';
import type { RelayedService } from '../src/peer/voter-relay.ts';
import { type MemberRecord, memberFlags } from '../src/records/cluster-records.ts';
import { gatewayClasses, gateways } from '../src/routing/gateway/resources.ts';
import { ingressRoutes } from '../src/routing/traefik/types.ts';
import { createTransport, generateIdentity } from '../src/transport/index.ts';
import type { Transport } from '../src/transport/types.ts';
import { FleetPods } from './fleet-pods.ts';
import { FleetReads } from './fleet-reads.ts';

export interface FleetOptions {
  /** Where these nodes listen, each on its own port. */
  address: string;
  /** host:port of a member, and the token for it. */
  join: string;
  token: string;
}

const retryMsMax = 5_000;
const host = linuxHost();
const amount = { cpuMilli: 64_000, memoryBytes: 256 * 2 ** 30, ephemeralStorageBytes: 2 ** 40, pods: 250 };
const summary: Summary = {
  capacity: amount,
  allocatable: amount,
  reserved: { cpuMilli: 0, memoryBytes: 0, ephemeralStorageBytes: 0, pods: 0 },
  usage: { cpuMilli: 100, memoryBytes: 2 ** 30, load1: 0.1 },
};
const allocatable = { cpu: '64', memory: '256Gi', 'ephemeral-storage': '1Ti', pods: '250' };
const [routes, names] = [{ networkOnly: true }, { namesOnly: true }];
/**
 * What a node's agent, service proxy and DNS server watch when a policy of its pods selects all namespaces, in addition to
 * fleet-pods.ts.
 */
const watchedResources = [
  ...[r.nodes, r.nodes, r.services, r.endpointSlices, r.pods].map((resource) => [resource, routes]),
  ...[r.services, r.endpointSlices].map((resource) => [resource, names]),
  ...[r.persistentVolumes, r.serviceCidrs, r.networkPolicies, r.namespaces, r.ingressClasses].map((resource) => [resource, {}]),
  ...[gateways, gatewayClasses, ...ingressRoutes].map((resource) => [resource, {}]),
] as [r.Resource, ListOptions][];

export const isReady = ({ status }: Node) =>
  status?.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True');

/** Node.js calls these on every socket that an HTTP agent opens. */
const nothing = () => undefined;
const onlyOfSockets = { setTimeout: nothing, setNoDelay: nothing, setKeepAlive: nothing, ref: nothing, unref: nothing };

/** Connects to the API over streams to the member that serves this node. */
class Streams extends http.Agent {
  readonly #open: () => Promise<Duplex>;

  constructor(open: () => Promise<Duplex>) {
    super({ keepAlive: true });
    this.#open = open;
  }

  override createConnection(_options: unknown, done: (error: Error | null, stream?: Duplex) => void): undefined {
    this.#open().then(
      (stream) => done(null, Object.assign(stream, onlyOfSockets)),
      (error: Error) => done(error),
    );
  }
}

/** The control calls of a member, without the socket of a peer thread in between. */
class DirectRelay extends ClusterRelay {
  readonly #open: (service: RelayedService, signal: AbortSignal) => Promise<Duplex>;

  constructor(open: (service: RelayedService, signal: AbortSignal) => Promise<Duplex>) {
    super({ host: linuxHost(), paths: { streamsSocket: '' } });
    this.#open = open;
  }

  override connect(service: RelayedService, signal: AbortSignal): Promise<never> {
    return this.#open(service, signal) as Promise<never>;
  }
}

export class FleetNode {
  readonly name: string;
  id = '';
  readonly #stopping = new AbortController();
  #transport: Transport | undefined;
  readonly #stops: (() => unknown)[] = [];
  readonly #logger = createLogger('fleet', (process.env.FLEET_LOG ?? 'error') as 'error');

  constructor(name: string) {
    this.name = name;
  }

  /** Resolves when the node is a member and its Node is registered. */
  async join({ address, join, token }: FleetOptions): Promise<void> {
    const logger = this.#logger;
    const { signal } = this.#stopping;
    // Each node aligns its timers to its own grid, like a daemon.
    const clock = daemonClock(this.#number);
    const { id, privateKey } = await generateIdentity();
    this.id = id;
    const transport = await createTransport({ privateKey, listen: [`/ip4/${address}/tcp/0`], logger, clock });
    this.#transport = transport;
    this.#stops.push(() => transport.close());
    const self: MemberRecord = {
      ...{
        id,
        nodeName: this.name,
        addresses: transport.addresses(),
        apiAddress: this.#ownAddress,
        apiPort: 6443,
        incarnation: 1,
      },
      ...memberFlags,
      followsKeys: true,
    };
    const send = (to: string, request: Uint8Array) =>
      transport.request(to, request, AbortSignal.any([signal, AbortSignal.timeout(10_000)]));
    let members: Member[] = [];
    await this.#retry(async () => {
      members = await joinCluster({
        random: systemRandom,
        address: join,
        token,
        self,
        sendRequest: send,
        isTooOldAt: async () => false,
      });
    });

    const peer = createPeer(
      { ...host, alignedClock: clock },
      {
        ...{ nodeName: this.name, incarnation: 1, transport, logger, onChanged: nothing, onFatal: nothing },
        node: {
          // No file has this name, so a worker's peer has none to remove.
          aloneFile: '',
          awayFile: '',
          sole: new SoleLeader(new SolePeriod().memory),
          callAgent: async () => summary,
          state: () => ({ stateHashes: [], diskLow: false }),
          onHealth: nothing,
        },
      },
    );
    const { relay, setMembers } = peer;
    await peer.start({ members, bootstrap: false });
    this.#stops.push(peer.stop);

    const control = new DirectRelay((service, stop) => relay.open(service, stop));
    const feed = memberFeed({ relay: control, onUpdate: async (update) => setMembers(update.members), clock, logger });
    feed.start();
    this.#stops.push(() => feed.stop());
    const open = () => relay.open('door-api', signal);
    const agent = new Streams(open);
    const connection = new SharedConnection(open, clock);
    const reads = new FleetReads(connection, signal);
    const client = createHttpClient({ url: 'http://localhost', agent, userAgent: 'kontiki-agent' });
    this.#stops.push(
      () => client.close(),
      () => connection.close(),
    );
    await this.#retry(() => this.#register(client));
    for (const [resource, options] of watchedResources) this.#keepWatching(reads.skimmer(resource, options));
    this.#keepWatching(reads.skimmer(r.pods, { ...routes, fieldSelector: `spec.nodeName=${this.name}` }));
    this.#keepWatching(() => this.#keepNode(client, reads));
    const node = { nodeName: this.name, address: this.#ownAddress, insist: this.#retry.bind(this) };
    new FleetPods({ ...node, client: reads, writes: client, clock, random, logger, signal }).start();
  }

  get #number(): number {
    return Number(this.name.replace(/.*-/, ''));
  }

  /** An unused address in the local cluster's network. Address lists grow with the nodes only if each has its own. */
  get #ownAddress(): string {
    return `10.77.${32 + (this.#number >> 7)}.${1 + (this.#number & 127)}`;
  }

  /** Resets all connections, which ends all watches, and dials again at once. */
  reconnect(): void {
    for (const peer of this.#transport?.connected() ?? []) this.#transport!.reconnect(peer);
  }

  /** Stops the node like a power failure, without notifying anyone. */
  async stop(): Promise<void> {
    this.#stopping.abort(new Error('the node stops'));
    for (const stop of this.#stops.toReversed()) await stop();
  }

  async #register(client: HttpClient): Promise<void> {
    const labels = {
      'kubernetes.io/hostname': this.name,
      'kubernetes.io/os': 'linux',
      'kubernetes.io/arch': 'amd64',
      simulated: 'yes',
    };
    // A test cluster's pod CIDR fits only 64 nodes.
    const number = this.#number;
    const podCIDR = `100.${64 + (number >> 8)}.${number & 255}.0/24`;
    const node = { metadata: { name: this.name, labels }, spec: { podCIDR, podCIDRs: [podCIDR] } } as Partial<Node> as Node;
    await unless('AlreadyExists', client.create(r.nodes, node));
    await this.#report(client);
  }

  async #report(client: HttpClient): Promise<void> {
    const now = new Date().toISOString().replace(/\.\d+/, '');
    const ready = { type: 'Ready', status: 'True', reason: 'KubeletReady', lastHeartbeatTime: now, lastTransitionTime: now };
    const addresses = [{ type: 'InternalIP', address: this.#ownAddress }];
    const status = { capacity: allocatable, allocatable, addresses, conditions: [ready] };
    await client.patch(r.nodes, this.name, 'strategic', { status }, { subresource: 'status' });
  }

  /** Retries until it succeeds or the node stops, at most as far apart as an informer does. */
  async #retry(attempt: () => Promise<void>): Promise<void> {
    const { signal } = this.#stopping;
    const backoff = new Backoff(1_000, retryMsMax);
    for (let done = false; !done && !signal.aborted;) {
      try {
        await attempt();
        done = true;
      } catch (error) {
        this.#logger.warn({ error: errorMessage(error) }, 'trying again');
        await wait(jittered(backoff.nextMs(), random));
      }
    }
  }

  /** Restarts `once` whenever it ends, until the node stops. */
  #keepWatching(once: () => Promise<void>): void {
    const forever = () => once().then(() => Promise.reject(new Error('it has ended')));
    void this.#retry(forever);
  }

  /** A node that was declared dead reports Ready as soon as it notices. */
  async #keepNode(client: HttpClient, reads: FleetReads): Promise<void> {
    const own = { fieldSelector: `metadata.name=${this.name}`, allowWatchBookmarks: true, signal: this.#stopping.signal };
    for await (const { type, object } of reads.watch(r.nodes, own)) {
      if (type !== 'BOOKMARK' && !isReady(object)) await this.#report(client);
    }
  }
}
