/**
 * A node's client for the control plane: RPCs, and byte streams to the API. They go through the peer, which chooses a control-plane node and
 * fails over to another (src/peer/voter-relay.ts).
 */

import { type IncomingMessage, request } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { json } from 'node:stream/consumers';
import type { Host } from '../../../host/host.ts';
import { NodeError } from '../../../lib/node-error.ts';
import { timeoutSignal } from '../../../lib/time/clock.ts';
import { type RelayedService, readAck } from '../../../peer/voter-relay.ts';
import type { LogRole, MemberRecord } from '../../../records/cluster-records.ts';
import { decodeCallResponse, encodeCallRequest } from '../../../rpc/codecs.ts';
import type { WorkerFacts } from '../../../rpc/messages/membership.ts';
import type { ByteStream, CallName, JsonCall, RequestOf, ResponseOf, RpcClient, StreamCall } from '../../../rpc/table.ts';

/** Longer than any administrator's command takes. */
const callTimeoutMs = 100_000;

interface RelayContext {
  host: Pick<Host, 'sockets' | 'clock'>;
  paths: { streamsSocket: string };
}

export class ClusterRelay implements RpcClient {
  readonly #node: RelayContext;
  readonly #peer: string;

  /** Without `peer`, any control-plane node. */
  constructor(node: RelayContext, peer = '*') {
    this.#node = node;
    this.#peer = peer;
  }

  /** Resolves when the other daemon has accepted the stream. Rejects with NodeError 'NoVoter' if nothing was sent. */
  async connect(service: RelayedService, signal: AbortSignal): Promise<Socket> {
    const { host, paths } = this.#node;
    let socket: Duplex | undefined;
    try {
      socket = await host.sockets.dial(paths.streamsSocket, signal);
      // HTTP clients expect the connection to close when the server has ended it.
      socket.allowHalfOpen = false;
      socket.write(`${this.#peer} ${service}\n`);
      await readAck(socket, signal);
      return socket as Socket;
    } catch (error) {
      socket?.destroy();
      signal.throwIfAborted();
      throw new NodeError('NoVoter', 'no control-plane node is reachable', {}, error);
    }
  }

  facts(signal: AbortSignal): Promise<WorkerFacts> {
    return this.call('GET /cluster/facts', undefined, signal);
  }

  /** Returns false when this node has no record any more. */
  async putRecord(record: MemberRecord, signal: AbortSignal): Promise<boolean> {
    return (await this.call('POST /cluster/record', { record }, signal)).known;
  }

  /** Compare-and-swap: false when the record has changed meanwhile. */
  async setLogRole(id: string, from: LogRole, to: LogRole, signal: AbortSignal): Promise<boolean> {
    return (await this.call('POST /cluster/log', { id, from, to }, signal)).done;
  }

  /** See planned-restart.ts; `incarnation` is that of the stopping daemon. Resolves with the revision of leaveService. */
  async announceAway(nodeName: string, incarnation: number, signal: AbortSignal): Promise<number | undefined> {
    const body = { nodeName, incarnation, away: true } as const;
    return (await this.call('POST /cluster/away', body, signal)).left;
  }

  /** Reports that this node proxies the API. */
  async serves(nodeName: string, signal: AbortSignal): Promise<void> {
    await this.call('POST /cluster/serves', { nodeName }, signal);
  }

  /** Forwards a request that another peer sent to this node. */
  async respond(asked: string, from: string, bytes: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    const body = { asked, from, request: Buffer.from(bytes).toString('base64') };
    const { answer } = await this.call('POST /cluster/ask', body, signal);
    return Buffer.from(answer, 'base64');
  }

  /** Calls the other node's control socket. Throws the other node's error message, or NodeError 'NoVoter'. */
  async call<Name extends JsonCall>(name: Name, body: RequestOf<Name>, signal: AbortSignal): Promise<ResponseOf<Name>> {
    const response = await this.#send(
      name,
      encodeCallRequest(name, body),
      timeoutSignal(this.#node.host.clock, callTimeoutMs, signal),
    );
    return decodeCallResponse(name, await json(response));
  }

  stream<Name extends StreamCall>(name: Name, body: RequestOf<Name>, signal: AbortSignal): Promise<ByteStream> {
    return this.#send(name, body, signal);
  }

  async #send(name: CallName, body: unknown, signal: AbortSignal): Promise<IncomingMessage> {
    const [method, path] = name.split(' ');
    const socket = await this.connect('door-control', signal);
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const call = request({ createConnection: () => socket, method, path, signal }, resolve);
      call.once('error', reject);
      call.end(body === undefined ? undefined : JSON.stringify(body));
    });
    if (response.statusCode === 200) return response;
    const { error } = (await json(response)) as { error?: string };
    throw new NodeError('MemberRefused', error ?? `the remote node returned ${response.statusCode}`);
  }
}
