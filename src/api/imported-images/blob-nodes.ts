/** Calls the agents that store blobs. Their side is src/agent/server/image-blobs.ts. */
import { once } from 'node:events';
import type { ClientRequest, IncomingMessage } from 'node:http';
import { pipeline } from 'node:stream/promises';
import { Semaphore } from '../../lib/async/semaphore.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { systemClock } from '../../lib/time/clock.ts';
import { StallTimeout } from '../../lib/time/stall-timeout.ts';
import type { Node } from '../../machinery/kinds/types.ts';
import { isReady } from '../../machinery/objects/conditions.ts';
import { agentBlobsPath, type BlobInventory } from '../../machinery/pods/imported-images.ts';
import { serviceUnavailable } from '../../machinery/values/status.ts';
import type { StoreReader } from '../../store/types.ts';
import { storedList } from '../objects/lookups.ts';
import { callAgent } from '../upstream/agents.ts';
import type { Upstreams } from '../upstream/upstream.ts';
import type { StoredBlob } from './catalog.ts';
import type { Inventories } from './placement.ts';

/** A slower node counts as unreachable. */
const inventoryMs = 10_000;
const writeMs = 55_000;
/** A copy without progress for this long starts again later. After the last byte, the receiver still syncs and verifies the blob. */
const copyStallMs = 30 * 60_000;
const nodesAtOnce = 64;

export class BlobNodes {
  readonly #store: StoreReader;
  readonly #upstreams: Upstreams;
  readonly #logger: Logger;

  constructor(store: StoreReader, upstreams: Upstreams, logger: Logger) {
    this.#store = store;
    this.#upstreams = upstreams;
    this.#logger = logger;
  }

  all(): Node[] {
    return storedList<Node>(this.#store, 'core/nodes');
  }

  /** Control-plane nodes come first: they last longer, and can read every Secret anyway. */
  ready(): string[] {
    const rank = ({ metadata }: Node) => (metadata.labels?.['node-role.kubernetes.io/control-plane'] === undefined ? 1 : 0);
    const ready = this.all().filter(isReady);
    return ready.sort((a, b) => rank(a) - rank(b)).map(({ metadata }) => metadata.name);
  }

  async inventories(blobs: readonly { id: string }[], signal: AbortSignal): Promise<Inventories> {
    const body = Buffer.from(JSON.stringify(blobs.map(({ id }) => id)));
    const request = async (nodeName: string): Promise<[string, BlobInventory][]> => {
      try {
        const query = { nodeName, path: `${agentBlobsPath}/inventory`, body, timeoutMs: inventoryMs };
        return [[nodeName, (await callAgent(this.#upstreams, query)) as BlobInventory]];
      } catch (error) {
        this.#logger.debug({ nodeName, error: errorMessage(error) }, 'failed to list the image blobs of a node');
        return [];
      }
    };

    const slots = new Semaphore(nodesAtOnce);
    const responses = await Promise.all(this.ready().map((nodeName) => slots.run(signal, () => request(nodeName))));
    return new Map(responses.flat());
  }

  async writeChunk(nodeName: string, { id, sizeBytes }: StoredBlob, offsetBytes: number, gzipped: Buffer): Promise<void> {
    const path = `${agentBlobsPath}/chunk?id=${id}&size=${sizeBytes}&offset=${offsetBytes}`;
    await callAgent(this.#upstreams, { nodeName, path, body: gzipped, timeoutMs: writeMs });
  }

  async remove(nodeName: string, ids: readonly string[]): Promise<void> {
    const body = Buffer.from(JSON.stringify(ids));
    await callAgent(this.#upstreams, { nodeName, path: `${agentBlobsPath}/remove`, body, timeoutMs: writeMs });
  }

  /** Removes images from the nodes' image stores. Returns the references that some node may still have. */
  async removePulled(references: readonly string[], signal: AbortSignal): Promise<Set<string>> {
    const body = Buffer.from(JSON.stringify(references));
    const request = async (node: Node): Promise<readonly string[]> => {
      if (!isReady(node)) return references;

      const nodeName = node.metadata.name;
      try {
        return (await callAgent(this.#upstreams, { nodeName, path: '/images/pruned', body, timeoutMs: inventoryMs })) as string[];
      } catch (error) {
        // A slow removal continues on the node.
        this.#logger.debug({ nodeName, error: errorMessage(error) }, 'failed to remove pruned images from a node');
        return references;
      }
    };

    const slots = new Semaphore(nodesAtOnce);
    const kept = await Promise.all(this.all().map((node) => slots.run(signal, () => request(node))));
    return new Set(kept.flat());
  }

  /** From the first node that has it. StatusError 503 if none has. */
  async read({ id, digest, receivers }: StoredBlob, signal: AbortSignal): Promise<IncomingMessage> {
    const ready = this.ready();
    for (const nodeName of new Set([...receivers.filter((name) => ready.includes(name)), ...ready])) {
      try {
        return await responseTo(this.#request(nodeName, 'GET', `id=${id}`, signal).end());
      } catch (error) {
        signal.throwIfAborted();
        this.#logger.debug({ nodeName, id, error: errorMessage(error) }, 'failed to read an image blob from a node');
      }
    }
    throw serviceUnavailable(`no reachable node stores ${digest}: start ${receivers.join(' or ')}, or import the image again`);
  }

  async copyTo(nodeName: string, blob: StoredBlob, callerSignal: AbortSignal): Promise<void> {
    using stall = new StallTimeout(systemClock, copyStallMs, callerSignal);
    const { signal } = stall;
    const content = await this.read(blob, signal);
    const request = this.#request(nodeName, 'POST', `id=${blob.id}&size=${blob.sizeBytes}`, signal);

    try {
      await Promise.all([responseTo(request), pipeline(stall.watch(content), request)]);
    } finally {
      content.destroy();
      request.destroy();
    }
  }

  #request(nodeName: string, method: string, query: string, signal: AbortSignal): ClientRequest {
    const server = { key: `agent:${nodeName}`, destination: () => ({ type: 'agent', nodeName }) as const };
    const path = `${agentBlobsPath}/content?${query}`;
    const request = this.#upstreams.start(server, { method, path, headers: { host: 'agent' }, signal, fresh: true });
    // Once there is a response, its reader gets the error.
    return request.on('error', () => undefined);
  }
}

async function responseTo(request: ClientRequest): Promise<IncomingMessage> {
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  if (response.statusCode === 200) return response;

  response.destroy();
  throw serviceUnavailable(`the agent responded with status ${response.statusCode}`);
}
