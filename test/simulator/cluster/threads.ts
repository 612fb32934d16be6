/** The daemon's peer thread and controller thread, wired as in src/peer/linux and src/daemon/linux, without their watchdogs. */
import { EventEmitter } from 'node:events';
import type { MessagePort } from 'node:worker_threads';
import { BorrowedLog } from '../../../src/consensus/borrowed-log.ts';
import { FileLogStorage } from '../../../src/consensus/index.ts';
import { startControllerManager } from '../../../src/daemon/leader/controller-manager.ts';
import type { ControllerRunner } from '../../../src/daemon/leader/controller-protocol.ts';
import { peerAddress } from '../../../src/lib/addresses.ts';
import { ThreadRpc } from '../../../src/lib/thread-rpc.ts';
import { summaryReader } from '../../../src/peer/ask-summary.ts';
import { runNodePeer } from '../../../src/peer/node-peer.ts';
import type { PeerRunner } from '../../../src/peer/peer-protocol.ts';
import type { SimProcess } from '../kernel/index.ts';
import type { Network } from './network.ts';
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

export function peerRunner(daemon: SimProcess, network: Network): PeerRunner {
  const thread = daemon.thread('peer');
  const start: PeerRunner['start'] = (options, handlers, onExit) => {
    const [near, far] = channel(daemon, thread);
    const port = new ThreadRpc(near, handlers, ['apply', 'durable']);
    thread.onEnd.add(() =>
      daemon.post(() => {
        const error = new Error('the peer thread exited');
        port.close(error);
        onExit(error);
      }),
    );
    thread.post(() => {
      void runNodePeer(thread.host, options, {
        transport: new SimTransport(network, thread, options.id, peerAddress(options.nodeIp, options.peerPort)),
        openLog: (directory, mayBlock) => FileLogStorage.open(directory, { mayBlock }),
        askAgent: summaryReader(thread.host, options.agentSocket),
        connect: (served, unhurried) => new ThreadRpc(far, served, unhurried),
        logger: thread.logger,
      });
    });
    return {
      port,
      borrowLog(loan) {
        daemon.world.count('log loan');
        return new BorrowedLog(loan);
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
