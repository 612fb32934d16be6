/**
 * Runs in a pod and continuously sends requests to the Service `web` and the API server. Serves the counts of sent and lost
 * requests on port 8000. Each client waits for its response and never retries.
 */
import { readFileSync } from 'node:fs';
import { createServer, request as plainRequest } from 'node:http';
import { Agent, request } from 'node:https';
import { hostname } from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';

const pauseMs = 100;
/** A slow request does not count as lost. */
const timeoutMs = 60_000;

const account = (name: string) => readFileSync(`/var/run/secrets/kubernetes.io/serviceaccount/${name}`, 'utf8');
const ca = account('ca.crt');
const headers = { authorization: `Bearer ${account('token')}`, 'content-type': 'application/json' };
const configMaps = 'https://kubernetes.default/api/v1/namespaces/default/configmaps';

const asked: Record<string, number> = {};
const lost: string[] = [];

/** Resolves with the status. */
function sendRequest(url: string, options: object, body = ''): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    const send = url.startsWith('https') ? request : plainRequest;
    const call = send(url, { ...options, signal: AbortSignal.timeout(timeoutMs) }, (response) => {
      response.on('error', reject);
      response.on('end', () =>
        response.complete ? resolve(response.statusCode) : reject(new Error('the answer ends too early')),
      );
      response.resume();
    });
    call.on('error', reject);
    call.end(body);
  });
}

async function client(name: string, expected: number, once: (count: number) => Promise<number | undefined>): Promise<never> {
  for (let count = 1; ; count++) {
    const beganMs = Date.now();
    const outcome = await once(count).catch(({ code, message }: NodeJS.ErrnoException) => code ?? message);
    asked[name] = count;
    if (outcome !== expected)
      lost.push(`${new Date(beganMs).toISOString()} ${name}: ${outcome} after ${Date.now() - beganMs} ms`);
    await delay(pauseMs);
  }
}

createServer((_, response) => response.end(JSON.stringify({ asked, lost }))).listen(8000);
const kept = new Agent({ keepAlive: true, maxSockets: 1 });
await Promise.all([
  client('the service', 200, () => sendRequest('http://web/', { agent: false })),
  client('the API, by new connections', 201, (count) => {
    const metadata = { name: `${hostname()}-${count}`, labels: { asked: hostname() } };
    return sendRequest(configMaps, { method: 'POST', agent: false, ca, headers }, JSON.stringify({ metadata }));
  }),
  client('the API, by one connection', 200, () => sendRequest(`${configMaps}/kube-root-ca.crt`, { agent: kept, ca, headers })),
]);
