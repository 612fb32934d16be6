/** Seeded inputs. The seed decides names, shapes and sizes, and the caller how many there are. */
import { createCipheriv } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { stringify } from 'yaml';
import { type Random, randomBytes } from '../../src/lib/random.ts';
import { pods } from '../../src/machinery/resources/resources.ts';
import { runConcurrently } from '../measure.ts';
import { image } from '../one-node/pods.ts';
import { inDefault } from '../one-node/waiting.ts';
import type { Site } from './types.ts';

export const times = <T>(count: number, make: (index: number) => T): T[] => Array.from({ length: count }, (_, at) => make(at));
export const between = (random: Random, least: number, most: number): number => least + random.int(most - least + 1);

export const wordOf = (random: Random): string =>
  times(between(random, 3, 6), () => 'bdgklmprstvz'[random.int(12)]! + 'aeiou'[random.int(5)]!).join('');
export const namesOf = (random: Random, count: number): string[] => times(count, (index) => `${wordOf(random)}-${index}`);
export const textOf = (random: Random, wordsMax: number): string =>
  times(between(random, 1, wordsMax), () => wordOf(random)).join(' ');
export const mapOf = (random: Random, countMax: number, value: () => string): Record<string, string> =>
  Object.fromEntries(times(between(random, 1, countMax), () => [wordOf(random), value()]));

/** They do not compress. */
export const bytesOf = (random: Random, length: number): Buffer =>
  createCipheriv('aes-128-ctr', randomBytes(random, 16), Buffer.alloc(16)).update(Buffer.alloc(length));

export function write(file: string, content: string | Buffer): void {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, content);
}

export const yamlOf = (objects: object[]): string =>
  objects.map((object) => stringify(object, { aliasDuplicateObjects: false, version: '1.1' })).join('---\n');

export const idleCommand = ['sh', '-c', 'trap exit TERM; echo started; sleep 9999 & wait'];

export function podSpecOf(random: Random, container: object = {}, fields: object = {}) {
  const env = Object.entries(mapOf(random, 12, () => textOf(random, 4))).map(([name, value]) => ({ name, value }));
  const resources = { requests: { memory: `${between(random, 1, 8)}Mi` } };
  const containers = [{ name: 'main', image, command: idleCommand, env, resources, ...container }];
  return { terminationGracePeriodSeconds: 1, containers, ...fields };
}

export function deploymentOf(random: Random, name: string, replicas: number, spec: object = podSpecOf(random)) {
  const labels = { app: name, ...mapOf(random, 5, () => wordOf(random)) };
  const template = { metadata: { labels }, spec };
  const metadata = { name, namespace: 'default', labels };
  return {
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata,
    spec: { replicas, selector: { matchLabels: { app: name } }, template },
  };
}

export function claimOf(name: string, storageClassName = 'local') {
  const spec = { storageClassName, accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '128Mi' } } };
  return { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name }, spec };
}

/** The pod mounts each claim at /NAME. */
export function podSpecWith(random: Random, claims: string[], fields: object = {}) {
  const volumes = claims.map((name) => ({ name, persistentVolumeClaim: { claimName: name } }));
  return podSpecOf(random, { volumeMounts: claims.map((name) => ({ name, mountPath: `/${name}` })) }, { volumes, ...fields });
}

/** Four objects for each app, without pods. Sets `app` to the last one's name. */
export function appsOf({ random, amount, set }: Site, ordinary: number): object[] {
  const names = namesOf(random, amount(ordinary));
  set({ app: names.at(-1)! });

  return names.flatMap((name) => {
    const deployment = deploymentOf(random, name, 0);
    const head = (kind: string) => ({ apiVersion: 'v1', kind, metadata: deployment.metadata });
    const ports = times(between(random, 1, 3), (index) => ({ name: `port-${index}`, port: 8_000 + index }));
    return [
      deployment,
      { ...head('Service'), spec: { selector: { app: name }, ports } },
      { ...head('Secret'), data: mapOf(random, 4, () => btoa(textOf(random, 8))) },
      { ...head('ConfigMap'), data: { level: 'first', ...mapOf(random, 10, () => textOf(random, 60)) } },
    ];
  });
}

/** No scheduler takes them. Sets `pod` to the last one's name. */
export async function createPendingPods({ random, amount, set, client }: Site, ordinary: number): Promise<void> {
  const all = namesOf(random, amount(ordinary)).map((name) => ({
    metadata: { name, labels: { state: 'pending', ...mapOf(random, 5, () => wordOf(random)) } },
    spec: podSpecOf(random, {}, { schedulerName: 'none' }),
  }));
  set({ pod: all.at(-1)!.metadata.name });
  await runConcurrently(8, all.length, async (index) => void (await client.create(pods, all[index]!, inDefault)));
}

/** Sets `service` to the last one's name, and `services` to their number. */
export function writeComposeFile({ random, amount, set }: Site, ordinary: number): void {
  const names = namesOf(random, amount(ordinary));
  set({ service: names.at(-1)!, services: names.length });

  const serviceOf = (index: number) => ({
    ...{ image, command: idleCommand, stop_grace_period: '1s' },
    environment: { RELEASE: `\${RELEASE:-first}`, ...mapOf(random, 12, () => textOf(random, 4)) },
    labels: mapOf(random, 4, () => wordOf(random)),
    ...(index > 0 && random.int(3) === 0 && { depends_on: [names[0]] }),
  });
  const services = Object.fromEntries(names.map((name, index) => [name, serviceOf(index)]));
  write('compose.yaml', yamlOf([{ name: wordOf(random), services }]));
}
