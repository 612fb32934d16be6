/** An in-process registry, and a clock that skips retry delays. */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { gzipSync } from 'node:zlib';
import { type Clock, systemClock } from '../../../src/lib/time/clock.ts';
import { type BuiltImage, ociFiles, sha256 } from './image-fixtures.ts';

/** Serves the parts of OCI layouts. `before` may handle a request itself by returning true. */
export class TestRegistry {
  readonly blobs = new Map<string, Buffer>();
  readonly tags = new Map<string, { bytes: Buffer; type: string }>();
  /** The requested paths; `HEAD …` for HEAD requests. */
  readonly requests: string[] = [];
  /** Stays set after it stops. */
  host = '';
  before: (request: IncomingMessage, response: ServerResponse) => boolean = () => false;
  readonly #server: Server;

  constructor() {
    this.#server = createServer((request, response) => this.#respond(request, response));
  }

  async start(): Promise<void> {
    await new Promise<void>((resolve) => this.#server.listen(0, '127.0.0.1', resolve));
    this.host = `127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  async stop(): Promise<void> {
    this.#server.closeAllConnections();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  /** Returns the manifest's digest. */
  add(tag: string, built: BuiltImage, packLayer = (content: Buffer) => gzipSync(content) as Buffer): string {
    const { files, manifestDigest } = ociFiles(built, tag, packLayer);
    for (const [name, content] of Object.entries(files)) {
      if (name.startsWith('blobs/')) this.blobs.set(`sha256:${name.slice('blobs/sha256/'.length)}`, content as Buffer);
    }
    this.tags.set(tag, { bytes: this.blobs.get(manifestDigest)!, type: 'application/vnd.oci.image.manifest.v1+json' });
    return manifestDigest;
  }

  count(part: string): number {
    return this.requests.filter((request) => request.includes(part)).length;
  }

  #respond(request: IncomingMessage, response: ServerResponse): void {
    this.requests.push(`${request.method === 'HEAD' ? 'HEAD ' : ''}${request.url}`);
    if (this.before(request, response)) return;
    const [, kind, name = ''] = /^\/v2\/(?:[a-z]+\/){2,3}(manifests|blobs)\/([^?]+)/.exec(request.url ?? '') ?? [];
    const tagged = kind === 'manifests' ? this.tags.get(name) : undefined;
    const content = tagged?.bytes ?? this.blobs.get(name);
    if (!content) response.writeHead(404).end('{"errors":[]}');
    else {
      const digest = `sha256:${sha256(content)}`;
      response.writeHead(200, { 'content-type': tagged?.type ?? 'application/octet-stream', 'docker-content-digest': digest });
      response.end(content);
    }
  }
}

/** Retry delays elapse at once; stall timeouts never fire. */
export const hurriedClock: Clock = {
  ...systemClock,
  setTimer: (delayMs, callback) => systemClock.setTimer(delayMs < 10_000 ? 0 : delayMs, callback),
};
