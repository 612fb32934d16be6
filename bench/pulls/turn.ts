/** One turn of a contestant in one case, inside the namespaces of one-node/turn.sh. Prints its figures as JSON. */
import { execFile, execFileSync } from 'node:child_process';
import { readFileSync, statfsSync, writeFileSync, writeSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { startRegistry } from '../../test/system/images/docker-registry.ts';
import { codeCacheWrittenMs } from '../builds.ts';
import type { Figure } from '../one-node/types.ts';
import { anonymousMb, bystanders, cpuSeconds, ownChildrenSeconds } from '../one-node/usage.ts';
import { elapsedMs } from '../one-node/waiting.ts';
import { cases } from './cases.ts';
import { imageBytes, storage } from './images.ts';
import { type Line, openLine } from './line.ts';
import { neighborLatencies } from './neighbors.ts';
import { startContainerd, startKontiki } from './runtimes.ts';

const address = '10.99.0.1';
const trustedCas = '/etc/ssl/certs/ca-certificates.crt';
const sampleMs = 100;
/** Three times what the breaking line needs. A pull that starts from zero after each break never ends. */
const giveUpMs = 270_000;

/** In this mount namespace, the system's CAs include its certificate. Returns its host and port. */
async function startTrustedRegistry(): Promise<string> {
  const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -out cert -subj /CN=registry';
  execFileSync('openssl', [...request.split(' '), '-addext', `subjectAltName=IP:${address}`], { stdio: 'pipe' });
  writeFileSync('cas', Buffer.concat([readFileSync(trustedCas), readFileSync('cert')]));
  execFileSync('mount', ['--bind', 'cas', trustedCas]);

  const { registry, host } = await startRegistry(process.cwd(), {
    storage: { filesystem: { rootdirectory: storage } },
    http: { addr: `${address}:0`, tls: { certificate: 'cert', key: 'key' } },
  });
  bystanders.add(registry.pid!);
  return host;
}

async function syncedUsage(): Promise<{ seconds: number; diskMb: number }> {
  await promisify(execFile)('sync', ['--file-system', 'data']);
  const { blocks, bfree, bsize } = statfsSync('data');
  return { seconds: cpuSeconds() + ownChildrenSeconds(), diskMb: ((blocks - bfree) * bsize) / 2 ** 20 };
}

async function costs(pull: () => Promise<unknown>): Promise<Figure[]> {
  const before = await syncedUsage();
  const memory = [anonymousMb()];
  setInterval(() => memory.push(anonymousMb()), sampleMs);

  const wallMs = await elapsedMs(pull);
  const after = await syncedUsage();

  return [
    { what: 'time until it runs, s', value: wallMs / 1_000 },
    { what: 'CPU time until it is on disk, s', value: after.seconds - before.seconds },
    { what: 'disk, MiB', value: after.diskMb - before.diskMb },
    { what: 'peak of added anonymous memory, MiB', value: Math.max(...memory) - memory[0]! },
  ];
}

/** A pull that does not arrive has only the bytes. */
async function costsWithBreaks(pull: () => Promise<unknown>, { sentBytes }: Line, sizeBytes: number): Promise<Figure[]> {
  const figures = await Promise.race([costs(pull), sleep(giveUpMs, [])]);
  return [...figures, { what: "bytes sent, in multiples of the image's size", value: sentBytes() / sizeBytes }];
}

const [contestant = '', caseName = ''] = process.argv.slice(2);
const { images, line: lineOptions, hasNeighbors } = cases[caseName]!;

const registryHost = await startTrustedRegistry();
const runtime = contestant === 'containerd' ? await startContainerd() : await startKontiki(contestant);
// The work that follows a start is not the pull's.
await sleep(runtime.client ? codeCacheWrittenMs : 1_000);

const line = lineOptions && (await openLine(registryHost, lineOptions));
const pull = () =>
  Promise.all(Object.keys(images).map((name) => runtime.run(name, `${line?.host ?? registryHost}/${name}:latest`)));

function measure(): Promise<Figure[]> {
  if (hasNeighbors) return neighborLatencies(runtime.client!, pull);
  if (lineOptions?.breaksEveryMs) return costsWithBreaks(pull, line!, imageBytes(Object.values(images).flat()));
  return costs(pull);
}

writeSync(1, JSON.stringify(await measure()));
// The contestant and the registry end with the namespaces.
process.exit();
