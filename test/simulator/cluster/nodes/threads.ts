/** The daemon's peer thread and controller thread, wired as in src/peer/linux and src/daemon/linux, without their watchdogs. */
import { EventEmitter } from 'node:events';
import type { MessagePort } from 'node:worker_threads';
import type { NodePaths } from '../../../../src/config/paths.ts';
import { startControllerManager } from '../../../../src/daemon/leader/controller-manager.ts';
import type { ControllerRunner } from '../../../../src/daemon/leader/controller-protocol.ts';
import { peerAddress } from '../../../../src/lib/net/addresses.ts';
import { ThreadRpc } from '../../../../src/lib/process/thread-rpc.ts';
import { type EntryBatch, unpackEntries } from '../../../../src/peer/log/entry-batch.ts';
import { runNodePeer } from '../../../../src/peer/node-peer.ts';
import type { PeerRunner } from '../../../../src/peer/peer-protocol.ts';
import { summaryReader } from '../../../../src/peer/summary-request.ts';
import type { SimProcess } from '../kernel/index.ts';
import type { SimCluster } from './cluster.ts';
import { DurabilityAudit } from './durability.ts';
import { smallLimits } from './limits.ts';
import { SimTransport } from './transport.ts';

const stopTimeoutMs = 10_000;

/** Messages wait until the port has a listener. */
class Port extends EventEmitter {
  other!: Port;
  readonly #owner: SimProcess;
  readonly #early: unknown[] = [];

  constructor(owner: SimProcess) {
    super();
    this.#owner = owner;
    this.once('newListener', () => owner.post(() => this.#receive()));
  }

  postMessage(message: unknown, transfer: ArrayBuffer[]): void {
    this.#owner.world.usage.threadMessages++;
    const copy = structuredClone(message, { transfer });
    this.other.#owner.post(() => this.other.#receive(copy));
  }

  #receive(...messages: unknown[]): void {
    this.#early.push(...messages);
    if (this.listenerCount('message') > 0) for (const message of this.#early.splice(0)) this.emit('message', message);
  }
}

function channel(one: SimProcess, other: SimProcess): [MessagePort, MessagePort] {
  const [near, far] = [new Port(one), new Port(other)];
  [near.other, far.other] = [far, near];
  return [near, far] as unknown as [MessagePort, MessagePort];
}

export function peerRunner({ world, network, leases }: SimCluster, daemon: SimProcess, paths: NodePaths): PeerRunner {
  const thread = daemon.thread('peer');
  const audit = new DurabilityAudit(daemon, paths);
  const limits = smallLimits.get(world);

  const start: PeerRunner['start'] = (options, handlers, onExit) => {
    const [near, far] = channel(daemon, thread);
    const apply = (batch: EntryBatch) => {
      for (const { index } of unpackEntries(batch)) audit.checkApplied(index);
      return handlers.apply(batch);
    };
    const port = new ThreadRpc(near, { ...handlers, apply }, ['apply', 'durable']);
    thread.onEnd.add(() =>
      daemon.post(() => {
        const error = new Error('the peer thread exited');
        port.close(error);
        onExit(error);
      }),
    );

    thread.post(async () => {
      const transport = new SimTransport(network, thread, options.id, peerAddress(options.nodeIp, options.peerPort));
      const { peer } = await runNodePeer(thread.host, options, {
        transport: audit.watchMessages(transport),
        openLog: (_directory, mayBlock) => audit.openLog({ mayBlock }),
        logLimits: limits && { logEntriesMax: limits.logEntriesMax },
        onStarted: () => leases.observe(thread, peer, options.raftDir !== undefined),
        callAgent: summaryReader(thread.host, options.agentSocket),
        connect: (served, unhurried) => new ThreadRpc(far, served, unhurried),
        logger: thread.logger,
      });
    });
    return {
      port,
      borrowLog(loan) {
        world.count('log loan');
        return audit.borrowLog(loan);
      },
      silentMs: () => 0,
      stop: () => port.call<void>('stop', null, AbortSignal.timeout(stopTimeoutMs)).finally(() => thread.kill()),
    };
  };
  return { start, terminate: async () => thread.kill() };
}

export function controllerRunner(daemon: SimProcess): ControllerRunner {
  return (options) => {
    const thread = daemon.thread('controllers');
    const [near, far] = channel(daemon, thread);
    const { host, logger } = thread;
    const given = structuredClone(options);
    thread.post(() => startControllerManager(far, given, { ...host, logger, signal: new AbortController().signal }));
    return { port: near, stack: async () => undefined, stop: async () => thread.kill() };
  };
}
