/** The lists and watches of a simulated node. Like a worker's, they share one connection. */

import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import type { ResponseStream, SharedConnection } from '../src/api/relay/shared-connection.ts';
import { errorMessage } from '../src/lib/errors.ts';
import { framesOf } from '../src/lib/streams/frames.ts';
import type { List, ListOptions, WatchEvent, WatchOptions } from '../src/machinery/client/client.ts';
import { listQuery, pathOf, queryText, watchQuery } from '../src/machinery/client/request-paths.ts';
import type { KubeObject } from '../src/machinery/kinds/types.ts';
import { compressedEventsType, decompressEvent } from '../src/machinery/network/compressed-events.ts';
import type { Resource } from '../src/machinery/resources/resources.ts';
import { StatusError, serviceUnavailable } from '../src/machinery/values/status.ts';

const eventBytesMax = 2 ** 24;

const versionIn = (json: string) => /"resourceVersion":"(\d+)"/.exec(json)?.[1];

/** readline also forwards errors after the reader has gone, which would crash the process. */
const linesOf = (input: ResponseStream) => createInterface({ input }).on('error', () => undefined);

export class FleetReads {
  readonly #connection: SharedConnection;
  readonly #stopped: AbortSignal;

  constructor(connection: SharedConnection, stopped: AbortSignal) {
    this.#connection = connection;
    this.#stopped = stopped;
  }

  async list<T extends KubeObject>(resource: Resource<T>, options: ListOptions = {}): Promise<List<T>> {
    const path = pathOf(resource, options.namespace) + queryText(listQuery(resource, options));
    const { metadata, items } = JSON.parse(await text(await this.#get(path, options.signal)));
    return { resourceVersion: metadata.resourceVersion, items };
  }

  async *watch<T extends KubeObject>(resource: Resource<T>, options: WatchOptions): AsyncGenerator<WatchEvent<T>> {
    const response = await this.#get(
      pathOf(resource, options.namespace) + queryText(watchQuery(resource, options)),
      options.signal,
    );
    try {
      for await (const line of linesOf(response)) {
        const event = JSON.parse(line);
        if (event.type === 'ERROR') throw new StatusError(event.object);
        yield event;
      }
    } catch (error) {
      throw error instanceof StatusError ? error : serviceUnavailable(errorMessage(error));
    } finally {
      response.destroy();
    }
  }

  /**
   * Returns a function that watches a resource until the watch ends, and resumes when called again. It decodes only the last
   * event: one host cannot decode all for a thousand nodes.
   */
  skimmer(resource: Resource, options: ListOptions): () => Promise<void> {
    const path = pathOf(resource, undefined);
    let resourceVersion: string | undefined;
    return async () => {
      if (resourceVersion === undefined) {
        let first: string | undefined;
        for await (const chunk of await this.#get(path + queryText(listQuery(resource, options)))) {
          first ??= versionIn(chunk.toString('latin1'));
        }
        resourceVersion = first ?? '0';
      }
      const query = watchQuery(resource, { ...options, resourceVersion, allowWatchBookmarks: true, signal: this.#stopped });
      const response = await this.#get(path + queryText(query), this.#stopped, `${compressedEventsType}, application/json`);
      const isCompressed = response.headers['content-type'] === compressedEventsType;
      let last: Buffer | string | undefined;
      try {
        for await (last of isCompressed ? framesOf(response, eventBytesMax) : linesOf(response));
      } finally {
        const json = Buffer.isBuffer(last) ? decompressEvent(last, eventBytesMax).toString() : last;
        // An error has no version, so the next call lists again.
        if (json) resourceVersion = versionIn(json);
      }
    };
  }

  async #get(path: string, signal = this.#stopped, accept = 'application/json'): Promise<ResponseStream> {
    const response = await this.#connection.get(path, { accept }, signal).catch((error: unknown) => {
      throw serviceUnavailable(errorMessage(error));
    });
    if (!response) throw serviceUnavailable('the other node does not speak HTTP/2');
    if (response.statusCode !== 200) throw new StatusError(JSON.parse(await text(response)));
    return response;
  }
}
