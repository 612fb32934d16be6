/** What a turn measures after the node's start, in this order. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { HttpClient } from '../../src/machinery/client/http-client.ts';
import { SimulatedNodes } from '../simulated-nodes.ts';
import { createCosts, latencies, throughput, watchDelays } from './api.ts';
import { deployment, scheduling, singlePods } from './pods.ts';
import type { Contestant, Figure } from './types.ts';
import { costOf, memoryMb } from './usage.ts';

type Part = (turn: {
  client: HttpClient;
  contestant: Contestant;
  idleSeconds: number;
}) => Iterable<Figure> | AsyncIterable<Figure>;

export const parts: Record<string, Part> = {
  // Every turn measures it.
  start: () => [],
  async *idle({ idleSeconds }) {
    const idle = await costOf(() => sleep(idleSeconds * 1_000));
    yield { what: 'idle memory, PSS, MB', value: memoryMb() };
    yield { what: 'idle CPU time, s per minute', value: (idle.cpuSeconds / idleSeconds) * 60 };
    yield { what: 'idle disk writes, KB per minute', value: (idle.diskKb / idleSeconds) * 60 };
  },
  'one-client': ({ client }) => latencies(client),
  'many-clients': ({ client }) => throughput(client),
  async *watches({ client }) {
    yield* watchDelays(client, 1);
    yield* watchDelays(client, 20);
  },
  costs: ({ client }) => createCosts(client),
  async *pods({ client }) {
    yield* singlePods(client);
    yield* deployment(client);
  },
  async *scheduling({ client, contestant }) {
    await new SimulatedNodes(client).growTo(10);
    yield* scheduling(client, 'default');
    await contestant.raiseLimits?.();
    yield* scheduling(client, 'raised');
  },
  memory: () => [{ what: 'memory after the load, PSS, MB', value: memoryMb() }],
};
