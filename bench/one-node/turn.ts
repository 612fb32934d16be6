/** One turn of a contestant, inside the namespaces of turn.sh. Prints its figures as JSON. */
import { writeSync } from 'node:fs';
import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { busyboxImage, writeImageArchive } from '../../scripts/image-archive.ts';
import { createHttpClient } from '../../src/machinery/client/http-client.ts';
import { conditionOf } from '../../src/machinery/objects/conditions.ts';
import { configMaps, nodes } from '../../src/machinery/resources/resources.ts';
import { prepareKontiki, prepareKubernetes } from './contestants.ts';
import { parts } from './parts.ts';
import { image } from './pods.ts';
import type { Contestant, Figure } from './types.ts';
import { inDefault, until } from './waiting.ts';

/** The work that follows a start does not count as idle. */
const settleMs = 8_000;

async function* measure(contestant: Contestant): AsyncGenerator<Figure> {
  const startedMs = performance.now();
  const client = createHttpClient(await contestant.start());
  yield { what: 'start to API ready, s', value: (performance.now() - startedMs) / 1_000 };
  await until(async () => conditionOf(await client.get(nodes, 'solo'), 'Ready')?.status === 'True');
  yield { what: 'start to node Ready, s', value: (performance.now() - startedMs) / 1_000 };

  contestant.importImage(archive);
  await until(() => client.get(configMaps, 'kube-root-ca.crt', inDefault));
  await sleep(settleMs);

  for (const part of chosen) yield* parts[part]!({ client, contestant, idleSeconds: Number(idleSeconds) });
}

const [name = '', idleSeconds, ...chosen] = process.argv.slice(2);
const archive = resolve('busybox.tar');
writeImageArchive(archive, busyboxImage(image));
const contestant = name === 'kubernetes' ? await prepareKubernetes('node') : prepareKontiki(name);

const figures: Figure[] = [];
for await (const figure of measure(contestant)) figures.push(figure);

writeSync(1, JSON.stringify(figures));
// The contestant ends with the namespaces.
process.exit();
