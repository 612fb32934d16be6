/** Writes objects with half of undici's CPU time, which matters when clients share the CPUs with the server. */
import { once } from 'node:events';
import { type ConnectionOptions, connect, type TLSSocket } from 'node:tls';
import { assert } from '../src/lib/assert.ts';
import { type Deferred, deferred } from '../src/lib/async/deferred.ts';

const headEnd = '\r\n\r\n';

/** A pool of connections, each with one request at a time. */
export class LeanClient {
  readonly #all: readonly Connection[];
  readonly #free: Connection[];

  static async open(url: string, tls: ConnectionOptions, connections: number): Promise<LeanClient> {
    return new LeanClient(await Promise.all(Array.from({ length: connections }, () => Connection.open(url, tls))));
  }

  private constructor(connections: readonly Connection[]) {
    this.#all = connections;
    this.#free = [...connections];
  }

  /** Throws unless the object was created, or when all connections are in use. */
  create(path: string, object: object): Promise<void> {
    return this.#send('POST', path, object);
  }

  /** Throws like `create`. */
  update(path: string, object: object): Promise<void> {
    return this.#send('PUT', path, object);
  }

  async #send(method: string, path: string, object: object): Promise<void> {
    // In turn, since kube-apiserver closes a connection that has sent nothing for half a minute.
    const connection = this.#free.shift();
    assert(connection, 'more requests at a time than connections');
    await connection.send(method, path, object);
    this.#free.push(connection);
  }

  close(): void {
    for (const connection of this.#all) connection.close();
  }
}

class Connection {
  readonly #socket: TLSSocket;
  readonly #host: string;
  #received: Buffer = Buffer.alloc(0);
  #responded: Deferred<void> | undefined;

  static async open(url: string, tls: ConnectionOptions): Promise<Connection> {
    const { hostname, port, host } = new URL(url);
    const socket = connect({ host: hostname, port: Number(port), ...tls });
    await once(socket, 'secureConnect');
    return new Connection(socket, host);
  }

  private constructor(socket: TLSSocket, host: string) {
    this.#socket = socket;
    this.#host = host;
    socket.on('data', (chunk: Buffer) => this.#take(chunk));
    socket.on('error', (error) => this.#responded?.reject(error));
    socket.on('close', () => this.#responded?.reject(new Error('the connection was closed')));
  }

  send(method: string, path: string, object: object): Promise<void> {
    assert(!this.#socket.destroyed, 'the server has closed an idle connection');
    const body = JSON.stringify(object);
    const head = [`${method} ${path} HTTP/1.1`, `host: ${this.#host}`, 'content-type: application/json'];
    this.#responded = deferred();
    this.#socket.write(`${head.join('\r\n')}\r\ncontent-length: ${Buffer.byteLength(body)}${headEnd}${body}`);
    return this.#responded.promise;
  }

  close(): void {
    this.#socket.destroy();
  }

  #take(chunk: Buffer): void {
    this.#received = this.#received.length === 0 ? chunk : Buffer.concat([this.#received, chunk]);
    const end = this.#received.indexOf(headEnd);
    if (end < 0) return;
    const head = this.#received.toString('latin1', 0, end);
    const length = Number(/^content-length: (\d+)/im.exec(head)?.[1]);
    const bodyAt = end + headEnd.length;
    if (this.#received.length < bodyAt + length) return;
    const response = this.#received;
    this.#received = Buffer.alloc(0);
    if (head.startsWith('HTTP/1.1 20')) this.#responded?.resolve();
    else this.#responded?.reject(new Error(`a write was answered: ${response}`));
  }
}
