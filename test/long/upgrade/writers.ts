/**
 * Clients that write continuously over HTTP/2 while nodes restart. Like kubectl they retry only what certainly had no effect:
 * requests that a GOAWAY excludes, and responses with Retry-After.
 */
import { once } from 'node:events';
import http2, { type ClientHttp2Session, type ClientHttp2Stream } from 'node:http2';
import { text } from 'node:stream/consumers';
import { connect, type TLSSocket } from 'node:tls';
import { errorMessage } from '../../../src/lib/errors.ts';
import { delay, systemClock } from '../../../src/lib/time/clock.ts';
import type { LabPeer, LabState } from '../../../src/local-cluster/state/state.ts';
import { type Identity, identityOf } from '../../system/chaos/http.ts';

const path = '/api/v1/namespaces/default/configmaps';
const thinkMs = 20;
/** The timeout of one write, however busy the host is. */
const timeoutMs = 120_000;

export class Writers {
  /** Names of the objects whose creation was acknowledged. */
  readonly made: string[] = [];
  /** Each request that finally failed, with the reason. */
  readonly lost: string[] = [];
  /** The messages of responses with Retry-After. */
  readonly postponed: string[] = [];
  readonly #ports: number[];
  readonly #identity: Identity;
  readonly #stop = new AbortController();
  readonly #running: Promise<void>[];

  constructor(state: LabState, peers: readonly LabPeer[], count: number) {
    this.#ports = peers.map((peer) => peer.localPort);
    this.#identity = identityOf(state);
    this.#running = Array.from({ length: count }, (_, number) => this.#run(number));
  }

  async end(): Promise<void> {
    this.#stop.abort();
    await Promise.all(this.#running);
  }

  async #run(number: number): Promise<void> {
    let session: ClientHttp2Session | undefined;
    for (let count = 0; !this.#stop.signal.aborted; count++) {
      const name = `written-${number}-${count}`;
      const timeout = AbortSignal.timeout(timeoutMs);
      for (let outcome = 'again'; outcome === 'again';) {
        try {
          if (!session || session.closed) session = await this.#open(number + count, timeout);
          outcome = await this.#create(session, name, timeout);
        } catch (error) {
          outcome = errorMessage(error);
        }
        if (outcome === 'made') this.made.push(name);
        else if (outcome !== 'again') this.lost.push(`${name}, ${new Date().toISOString()}: ${outcome}`);
        await delay(systemClock, thinkMs);
      }
    }
    session?.close();
  }

  /** Opens a session with the first peer that accepts the connection, starting at `first`. */
  async #open(first: number, signal: AbortSignal): Promise<ClientHttp2Session> {
    for (let peerIndex = first; ; peerIndex++) {
      signal.throwIfAborted();
      const port = this.#ports[peerIndex % this.#ports.length] as number;
      const socket = connect({ host: '127.0.0.1', port, ALPNProtocols: ['h2'], ...this.#identity });
      if (!(await isSecure(socket, signal))) continue;
      const session = http2.connect(`https://127.0.0.1:${port}`, { createConnection: () => socket });
      // Its requests report the error too.
      session.on('error', () => undefined);
      return session;
    }
  }

  async #create(session: ClientHttp2Session, name: string, signal: AbortSignal): Promise<string> {
    const stream = session.request({ ':method': 'POST', ':path': path, 'content-type': 'application/json' }, { signal });
    stream.end(JSON.stringify({ metadata: { name } }));
    try {
      const [headers] = await Promise.race([once(stream, 'response'), unanswered(stream)]);
      const responseBody = await text(stream);
      if (headers[':status'] === 201) return 'made';
      if (headers['retry-after'] === undefined) return `${headers[':status']} ${responseBody}`;
      const { message } = JSON.parse(responseBody) as { message: string };
      this.postponed.push(message);
      return 'again';
    } catch (error) {
      if (stream.rstCode === http2.constants.NGHTTP2_REFUSED_STREAM) return 'again';
      throw error;
    }
  }
}

/** Node.js reports no error when a server closes the connection instead of responding. */
async function unanswered(stream: ClientHttp2Stream): Promise<never> {
  await once(stream, 'close');
  throw new Error('the connection ended without an answer');
}

async function isSecure(socket: TLSSocket, signal: AbortSignal): Promise<boolean> {
  try {
    await once(socket, 'secureConnect', { signal });
    return true;
  } catch {
    // The peer is restarting. Nothing was sent.
    socket.destroy();
    return false;
  }
}
