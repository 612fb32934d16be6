/** The lists and watches of a simulated node. Like a worker's, they share one connection. */
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import type { ResponseStream, SharedConnection } from '../src/api/relay/shared-connection.ts';
import { errorMessage } from '../src/lib/errors.ts';
import type { List, ListOptions, WatchEvent, WatchOptions } from '../src/machinery/client/client.ts';
import { listQuery, pathOf, queryText, watchQuery } from '../src/machinery/client/request-paths.ts';
import type { Resource } from '../src/machinery/resources.ts';
import { StatusError, serviceUnavailable } from '../src/machinery/status.ts';
import type { KubeObject } from '../src/machinery/types.ts';

const versionStart = '"resourceVersion":"';

function versionAt(chunk: Buffer, at: number): string | undefined {
  const from = at + versionStart.length;
  return at < 0 ? undefined : /^\d+(?=")/.exec(chunk.toString('latin1', from, from + 16))?.[0];
}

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
    const answer = await this.#get(
      pathOf(resource, options.namespace) + queryText(watchQuery(resource, options)),
      options.signal,
    );
    // It also forwards errors after the reader has gone, which would crash the process.
    const lines = createInterface({ input: answer }).on('error', () => undefined);
    try {
      for await (const line of lines) {
        const event = JSON.parse(line);
        if (event.type === 'ERROR') throw new StatusError(event.object);
        yield event;
      }
    } catch (error) {
      throw error instanceof StatusError ? error : serviceUnavailable(errorMessage(error));
    } finally {
      answer.destroy();
    }
  }

  /**
   * Returns a function that watches a resource until the watch ends, and resumes when called again. It parses nothing: one host
   * cannot do that for a thousand nodes.
   */
  skimmer(resource: Resource, options: ListOptions): () => Promise<void> {
    const path = pathOf(resource, undefined);
    let resourceVersion: string | undefined;
    return async () => {
      if (resourceVersion === undefined) {
        let first: string | undefined;
        for await (const chunk of await this.#get(path + queryText(listQuery(resource, options)))) {
          first ??= versionAt(chunk, chunk.indexOf(versionStart));
        }
        resourceVersion = first ?? '0';
      }
      const query = watchQuery(resource, { ...options, resourceVersion, allowWatchBookmarks: true, signal: this.#stopped });
      for await (const chunk of await this.#get(path + queryText(query))) {
        const isExpired = chunk.includes('"type":"ERROR"');
        resourceVersion = isExpired ? undefined : (versionAt(chunk, chunk.lastIndexOf(versionStart)) ?? resourceVersion);
      }
    };
  }

  async #get(path: string, signal = this.#stopped): Promise<ResponseStream> {
    const answer = await this.#connection.get(path, {}, signal).catch((error: unknown) => {
      throw serviceUnavailable(errorMessage(error));
    });
    if (!answer) throw serviceUnavailable('the other node does not speak HTTP/2');
    if (answer.statusCode !== 200) throw new StatusError(JSON.parse(await text(answer)));
    return answer;
  }
}
