/** Routes the dedicated addresses that haproxy serves to it, and then reports them on the Node, which attracts them (ADR 99). */
import type { Executor } from '../../host/executor.ts';
import { CoalescingWriter } from '../../lib/async/coalescing-writer.ts';
import { mutex } from '../../lib/async/keyed-mutex.ts';
import { LoopHealth } from '../../lib/async/loop-health.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Client } from '../../machinery/client/client.ts';
import type { Informer } from '../../machinery/client/informer.ts';
import type { Node } from '../../machinery/kinds/types.ts';
import { type ServedAddress, servedAddressesAnnotation, servedAddressesOf } from '../../machinery/network/served-addresses.ts';
import * as r from '../../machinery/resources/resources.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import type { ServiceFrontend } from '../pod/types.ts';
import { changesCandidates, handoverPeerOf } from '../services/announced.ts';
import type { PoolAnnouncements } from '../services/pool-announcements.ts';
import type { ServiceProxy } from '../services/service-proxy.ts';
import { hasHandoverPeers, readListenIps, setHandoverPeers, setListenIps } from './address-rules.ts';

export interface ServedAddressesOptions {
  node: () => Node;
  nodes: Informer<Node>;
  proxy: Pick<ServiceProxy, 'setIngressFrontends' | 'topology' | 'onTopology'>;
  announcements: Pick<PoolAnnouncements, 'setServed'>;
  client: Client;
  executor: Executor;
  logger: Logger;
  /** Schedules a retry. */
  retry: (again: () => void) => void;
}

export class ServedAddresses {
  readonly #options: ServedAddressesOptions;
  readonly #serially = mutex();
  readonly #reports: CoalescingWriter;
  /** Undefined until `adopt` has run. */
  #served: readonly ServedAddress[] | undefined;
  /** The handover rules that the kernel has; undefined if unknown. */
  #peers: [string, string][] | undefined = [];

  constructor(options: ServedAddressesOptions) {
    this.#options = options;
    const { nodes, proxy, logger, retry } = options;
    this.#reports = new CoalescingWriter({
      health: new LoopHealth('Ingress and Gateway addresses', logger),
      write: () => this.#report(),
      onError: (error) => logger.warn({ error }, 'failed to report the served Ingress and Gateway addresses; retrying'),
      retry,
    });

    const refresh = () => {
      if (!this.#served) return;
      void this.#serially(() => this.#setPeers(this.list()));
      this.#reports.changed();
    };
    nodes.onChange((change) => changesCandidates(change) && refresh());
    proxy.onTopology(refresh);
  }

  list(): readonly ServedAddress[] {
    return this.#served ?? [];
  }

  /** Keeps what an earlier agent has served. After a reboot that is nothing, which the Node must say before it is Ready. */
  async adopt(): Promise<void> {
    const { executor, node } = this.#options;
    const reported = servedAddressesOf(node());
    if (reported.length === 0) {
      this.#served ??= [];
      return;
    }

    const routed = await readListenIps(executor);
    this.#peers = undefined;
    await this.#serially(() => this.#apply(reported.filter(({ listenIp }) => routed.includes(listenIp))));
    await this.#reports.settled();
  }

  /** Call it before haproxy closes listeners: their clients would reach the routes of the node's own address instead. */
  keepOnly(wanted: readonly ServedAddress[]): Promise<void> {
    const kept = this.list().flatMap((one) => {
      const next = wanted.find(({ ip, listenIp }) => ip === one.ip && listenIp === one.listenIp);
      return next ? { ...one, ports: one.ports.filter((port) => next.ports.includes(port)) } : [];
    });
    return this.set(kept);
  }

  /** Does nothing before `adopt`, so the caller repeats it. */
  set(served: readonly ServedAddress[]): Promise<void> {
    return this.#serially(async () => {
      if (this.#served && !sameJson(served, this.#served)) await this.#apply(served);
    });
  }

  /** Resolves once the Node reports no address. */
  async withdraw(): Promise<void> {
    await this.set([]);
    await this.#reports.settled();
  }

  /** Restores what another program has removed. */
  repair(): Promise<void> {
    const { executor } = this.#options;
    return this.#serially(async () => {
      if (this.list().length === 0) return;
      await setListenIps(executor, listenIpsOf(this.list()));
      if (this.#peers?.length && !(await hasHandoverPeers(executor))) this.#peers = undefined;
      await this.#setPeers(this.list());
    });
  }

  async #apply(served: readonly ServedAddress[]): Promise<void> {
    const { executor, proxy, announcements } = this.#options;
    await setListenIps(executor, listenIpsOf(served));
    await this.#setPeers(served);
    await proxy.setIngressFrontends(served.flatMap(frontendsOf));

    this.#served = served;
    announcements.setServed(served.map(({ ip }) => ip));
    this.#reports.changed();
  }

  /** Does not throw: a kernel without nft_dup still serves the addresses. */
  async #setPeers(served: readonly ServedAddress[]): Promise<void> {
    const { executor, nodes, proxy, logger } = this.#options;
    const peers = served.flatMap(({ ip }): [string, string][] => {
      const peer = handoverPeerOf(ip, nodes.list(), proxy.topology());
      return peer ? [[ip, peer]] : [];
    });
    if (sameJson(peers, this.#peers)) return;

    this.#peers = undefined;
    try {
      await setHandoverPeers(executor, new Map(peers));
      this.#peers = peers;
    } catch (error) {
      logger.warn({ error, code: 'HandoverRulesFailed' }, 'open connections will be reset when an address moves to this node');
    }
  }

  async #report(): Promise<void> {
    const { client, node, nodes } = this.#options;
    const { name } = node().metadata;
    const text = this.list().length > 0 ? JSON.stringify(this.list()) : null;
    const { metadata } = nodes.get(undefined, name) ?? node();
    if (text === (metadata.annotations?.[servedAddressesAnnotation] ?? null)) return;

    const annotations = { [servedAddressesAnnotation]: text };
    await client.patch(r.nodes, name, 'strategic', { metadata: { annotations } }, { subresource: 'status' });
  }
}

const listenIpsOf = (served: readonly ServedAddress[]) => served.map(({ listenIp }) => listenIp);

/** The port stays the same, so the host firewall's rules for it apply. */
function frontendsOf({ ip, listenIp, ports }: ServedAddress): ServiceFrontend[] {
  return ports.map((port) => {
    const backends = [{ ip: listenIp, port }];
    return { ip, protocol: 'tcp', port, backends, outside: backends, public: true };
  });
}
