/** The lists and watches of a simulated machine. As those of a worker, they share one connection. */
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import type { AnswerStream, SharedConnection } from '../src/api/relay/shared-connection.ts';
import { errorMessage } from '../src/lib/errors.ts';
import type { List, ListOptions, WatchEvent, WatchOptions } from '../src/machinery/client/client.ts';
import { listQuery, pathOf, queryText, watchQuery } from '../src/machinery/client/request-paths.ts';
import type { Resource } from '../src/machinery/resources.ts';
import { StatusError, serviceUnavailable } from '../src/machinery/status.ts';
import type { KubeObject } from '../src/machinery/types.ts';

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
    try {
      for await (const line of createInterface({ input: answer })) {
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

  /** Lists and watches without parsing what comes, which would take a thousand machines more time than the computer has. */
  async skim(resource: Resource, options: ListOptions): Promise<void> {
    const path = pathOf(resource, undefined);
    let head = '';
    for await (const chunk of await this.#get(path + queryText(listQuery(resource, options)))) {
      if (head.length < 4_096) head += chunk;
    }
    const resourceVersion = /"resourceVersion":"(\d+)"/.exec(head)?.[1] ?? '0';
    const query = watchQuery(resource, { ...options, resourceVersion, allowWatchBookmarks: true, signal: this.#stopped });
    for await (const _ of await this.#get(path + queryText(query)));
  }

  async #get(path: string, signal = this.#stopped): Promise<AnswerStream> {
    const answer = await this.#connection.get(path, {}, signal).catch((error: unknown) => {
      throw serviceUnavailable(errorMessage(error));
    });
    if (!answer) throw serviceUnavailable('the other machine does not speak HTTP/2');
    if (answer.statusCode !== 200) throw new StatusError(JSON.parse(await text(answer)));
    return answer;
  }
}
