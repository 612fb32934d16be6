/** The API clients of overload.ts, in a thread of their own. They are a service account, and ignore Retry-After. */
import { once } from 'node:events';
import { setTimeout as wait } from 'node:timers/promises';
import { createSecureContext } from 'node:tls';
import { parentPort, workerData } from 'node:worker_threads';
import { Client } from 'undici';
import { errorCode } from '../src/lib/errors.ts';
import type { credentialsOf } from './credentials.ts';

export interface Flood {
  kind: keyof typeof floods;
  urls: string[];
  connect: ReturnType<typeof credentialsOf>;
  /** The ConfigMaps `map-0` and so on. */
  objects: number;
}

const { kind, urls, connect, objects } = workerData as Flood;
/** A context for each connection would cost the clients more than the handshake costs the server. */
const secureContext = createSecureContext(connect);
const maps = '/api/v1/namespaces/default/configmaps';
const headers = {
  'impersonate-user': 'system:serviceaccount:default:operator',
  'impersonate-group': ['system:serviceaccounts', 'system:authenticated'],
  'content-type': 'application/merge-patch+json',
};
const outcomes: Record<string, number> = {};
let sent = 0;

function count(outcome: string | number): void {
  outcomes[outcome] = (outcomes[outcome] ?? 0) + 1;
}

async function send(client: Client, path: string, patch?: object): Promise<void> {
  const method = patch ? 'PATCH' : 'GET';
  const { statusCode, body } = await client.request({ method, path, headers, body: patch ? JSON.stringify(patch) : null });
  for await (const _ of body);
  count(statusCode);
}

/** `use` gets a new connection each time. */
const floods = {
  // Ten times the 64 clients that saturate a cluster of three with writes.
  requests: {
    clients: 640,
    async use(client: Client): Promise<void> {
      for (;;) {
        const number = sent++;
        if (number % 20 === 0) await send(client, maps);
        else await send(client, `${maps}/map-${number % objects}`, { data: { number: String(number) } });
      }
    },
  },
  // What an informer does after an outage, again and again: a handshake, lists and a watch.
  relists: {
    clients: 300,
    async use(client: Client): Promise<void> {
      await send(client, maps);
      await send(client, '/api/v1/namespaces/default/pods');
      await send(client, `${maps}?watch=true&timeoutSeconds=1`);
    },
  },
};

async function run(url: string): Promise<never> {
  for (;;) {
    const client = new Client(url, { connect: { secureContext }, allowH2: false });
    try {
      await floods[kind].use(client);
    } catch (error) {
      count(errorCode(error) ?? String(error));
      await wait(100);
    }
    await client.destroy();
  }
}

for (let index = 0; index < floods[kind].clients; index++) void run(urls[index % urls.length]!);
parentPort!.postMessage('begun');
await once(parentPort!, 'message');
parentPort!.postMessage(outcomes);
