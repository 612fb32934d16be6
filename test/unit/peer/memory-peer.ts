/** A node's peer and its handle in this thread, without real time, files or sockets. */
import { type Duplex, duplexPair } from 'node:stream';
import type { ConsensusStatus, Entry, LoanResult, LogLoan } from '../../../src/consensus/index.ts';
import { storedAfter } from '../../../src/consensus/log-batch.ts';
import type { Host } from '../../../src/host/host.ts';
import { KontikiError } from '../../../src/lib/errors.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import type { Clock } from '../../../src/lib/time/clock.ts';
import type { NodeHealthView } from '../../../src/machinery/nodes/node-health.ts';
import type { LendableLog, OpenLoan } from '../../../src/peer/log/log-loan.ts';
import { runNodePeer } from '../../../src/peer/node-peer.ts';
import type { PeerRunner, Port } from '../../../src/peer/peer-protocol.ts';
import { PeerThread } from '../../../src/peer/peer-thread-handle.ts';
import type { Store } from '../../../src/store/index.ts';
import type { Transport } from '../../../src/transport/types.ts';
import { MemoryLogStorage } from '../consensus/cluster.ts';

/** The parts of a Host that a peer uses. */
export function memoryHost(clock: Clock, seed: number): Host {
  const files = new Set<string>();
  const listeners = new Map<string, (connection: Duplex) => void>();
  const sockets: Host['sockets'] = {
    async listen(path, onConnection) {
      listeners.set(path, onConnection);
      return { close: () => void listeners.delete(path) };
    },
    async dial(path) {
      const accept = listeners.get(path);
      if (!accept) throw new KontikiError('ENOENT', path);
      const [near, far] = duplexPair();
      accept(far);
      return near;
    },
  };
  return {
    clock,
    alignedClock: clock,
    bootClock: clock,
    random: seededRandom(seed),
    immediate: setImmediate,
    sockets,
    files: {
      exists: files.has.bind(files),
      write: files.add.bind(files),
      remove: files.delete.bind(files),
      read() {},
      sync() {},
    },
  } as unknown as Host;
}

export class MemoryLog extends MemoryLogStorage implements LendableLog {
  /** How many entries a borrower has written. */
  borrowed = 0;

  lend(): LogLoan {
    const { hardState, entries } = this.stored!;
    const lastIndex = entries.at(-1)!.index;
    return { hardState, lastIndex, path: '', flags: 0, offset: 0, bytes: 0, former: '', sequence: 0, hasNextSegment: false };
  }

  readonly borrow: OpenLoan = ({ hardState, lastIndex }) => {
    const use: LoanResult = { entries: [], bytes: 0, failure: undefined };
    const log = {
      lastIndex,
      append: (data: Uint8Array) => {
        const entry: Entry = { index: ++log.lastIndex, term: hardState.term, kind: 'normal', data };
        this.stored = storedAfter(this.stored!, { entries: [entry] });
        this.borrowed++;
        use.entries.push(entry);
        return entry;
      },
      close: () => use,
    };
    return log;
  };

  takeBack(): void {}

  async close(): Promise<void> {}
}

/** Each message takes a turn of the event loop, so calls, answers and notices keep their order. */
function portTo(handlers: Promise<object>, { immediate }: Host): Port {
  const nextTurn = () => new Promise<void>(immediate);
  const handle = async (name: string, argument: unknown) => {
    const copy = structuredClone(argument);
    const all = (await handlers) as Record<string, (argument: unknown) => unknown>;
    await nextTurn();
    return all[name]!(copy);
  };
  return {
    call: <T>(name: string, argument: unknown) => handle(name, argument).finally(nextTurn) as Promise<T>,
    notify: (name, argument) => void handle(name, argument),
    flush: () => undefined,
  };
}

export function inThisThread(host: Host, transport: Transport, log: MemoryLog): PeerRunner {
  const start: PeerRunner['start'] = (options, mainHandlers, onExit) => {
    const peerHandlers = Promise.withResolvers<object>();
    const connect = (handlers: object) => {
      peerHandlers.resolve(handlers);
      return portTo(Promise.resolve(mainHandlers), host);
    };
    runNodePeer(host, options, { transport, openLog: async () => log, connect, logger: silentLogger }).catch(onExit);
    const port = portTo(peerHandlers.promise, host);
    return { port, borrowLog: log.borrow, silentMs: () => 0, stop: () => port.call('stop', null) };
  };
  return { start, terminate: () => transport.close() };
}

export function memoryPeer(host: Host, transport: Transport, { isWorker = false } = {}) {
  const { id } = transport;
  const log = new MemoryLog();
  const seen = {
    /** The data of the committed entries. */
    texts: [] as string[],
    applied: { index: 0 },
    status: undefined as ConsensusStatus | undefined,
    health: [] as NodeHealthView[],
    fatal: [] as string[],
  };
  const handle = new PeerThread(
    {
      ...{ id, nodeName: id, incarnation: 1, privateKey: '', nodeIp: '', peerPort: 0, logLevel: 'error' as const },
      ...{ raftDir: isWorker ? undefined : 'raft', durable: { index: 0, term: 0 }, aloneFile: 'alone', awayFile: 'away' },
      dataDir: 'data',
      ...{ agentSocket: 'agent', streamsSocket: 'streams', leaseSocket: 'lease', imagesSocket: 'images', rpcSocket: 'rpc' },
    },
    { applied: seen.applied } as Store,
    {
      async onEntries(entries) {
        for (const { index, kind, data } of entries) {
          if (index !== ++seen.applied.index) throw new Error(`entry ${index} is out of order`);
          if (kind === 'normal') seen.texts.push(Buffer.from(data).toString());
        }
      },
      onChanged: (status) => Object.assign(seen, { status }),
      onHealth: (health) => Object.assign(seen, { health }),
      onFatal: (message) => seen.fatal.push(message),
      beforeRestore: async () => undefined,
      onRestored: () => undefined,
      distrusted: () => undefined,
      onStateJudged: () => undefined,
      onRequest: async (_from, request) => request,
    },
    host.clock,
    inThisThread(host, transport, log),
  );
  return { id, host, log, seen, handle };
}
