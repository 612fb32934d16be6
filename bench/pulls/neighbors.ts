/** The latencies of other pods on a node, without a pull and during one. */
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import type { HttpClient } from '../../src/machinery/client/http-client.ts';
import { pods } from '../../src/machinery/resources/resources.ts';
import { median } from '../measure.ts';
import { image } from '../one-node/pods.ts';
import type { Figure } from '../one-node/types.ts';
import { elapsedMs, inDefault } from '../one-node/waiting.ts';
import { runPod } from './runtimes.ts';

const quietMs = 15_000;
const pauseMs = 1_000;

export async function neighborLatencies(client: HttpClient, pull: () => Promise<unknown>): Promise<Figure[]> {
  // Each probe logs its time.
  const readinessProbe = {
    exec: { command: ['sh', '-c', 'cat /proc/uptime >/proc/1/fd/1'] },
    periodSeconds: 1,
    timeoutSeconds: 30,
  };
  const probed = { image, readinessProbe };
  await runPod(client, 'probed', probed);

  return [...(await latencies(client, 'without', () => sleep(quietMs))), ...(await latencies(client, 'during', pull))];
}

async function latencies(client: HttpClient, when: string, work: () => Promise<unknown>): Promise<Figure[]> {
  const earlierProbes = (await probeTimesMs(client)).length;
  let isDone = false;
  const working = work().finally(() => {
    isDone = true;
  });

  const starts: number[] = [];
  const logs: number[] = [];
  while (!isDone) {
    const name = `${when}-${starts.length}`;
    starts.push(await elapsedMs(() => runPod(client, name, { image })));
    logs.push(await elapsedMs(() => probeTimesMs(client)));
    await client.delete(pods, name, inDefault);
    await sleep(pauseMs);
  }
  await working;

  const probes = (await probeTimesMs(client)).slice(earlierProbes);
  const gaps = probes.slice(1).map((ms, at) => ms - probes[at]!);
  return Object.entries({ 'pod start': starts, logs, 'from one exec probe to the next': gaps }).flatMap(([what, samples]) => [
    { what: `${when} a pull: ${what}, p50, ms`, value: median(samples) },
    { what: `${when} a pull: ${what}, longest, ms`, value: Math.max(...samples) },
  ]);
}

async function probeTimesMs(client: HttpClient): Promise<number[]> {
  const log = await text(await client.stream('GET', '/api/v1/namespaces/default/pods/probed/log'));
  return (log.match(/^[\d.]+/gm) ?? []).map((seconds) => Number(seconds) * 1_000);
}
