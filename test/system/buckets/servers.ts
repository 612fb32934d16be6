/** Real S3 servers, and the proxies that users put in front of them. All listen on loopback, and report nothing to their makers. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TargetSettings } from '../../../src/backup/target.ts';
import { S3Client } from '../../../src/backup/targets/s3-client.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import { condaPrograms, traefikProgram } from '../../support/conda.ts';
import { freePort } from '../../support/free-port.ts';
import { untilWith } from '../../support/until.ts';

export const account = { accessKeyId: 'an-administrator', secretAccessKey: 'a-long-password' };

export interface Running extends AsyncDisposable {
  endpoint: string;
  port: number;
  /** Temporary. */
  dir: string;
}

interface Command {
  words: string[];
  env?: Record<string, string>;
}

async function start(
  commandFor: (port: number, dir: string) => Promise<Command>,
  prepare: (endpoint: string) => Promise<unknown>,
): Promise<Running> {
  const [port, dir] = [await freePort(), mkdtempSync(join(tmpdir(), 'ktk-s3-'))];
  const { words, env } = await commandFor(port, dir);
  const child = spawn(words[0]!, words.slice(1), { cwd: dir, env: { PATH: process.env.PATH, HOME: dir, ...env } });
  let log = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (log = `${log}${text}`.slice(-4_000)));
  const ended = once(child, 'exit');
  const stop = async () => {
    child.kill('SIGKILL');
    await ended;
    rmSync(dir, { recursive: true });
  };

  const endpoint = `http://127.0.0.1:${port}`;
  const until = untilWith({ ignoresErrors: true, intervalMs: 100, timeoutMs: 120_000, details: () => log });
  await until(`${words[0]} is ready`, () => prepare(endpoint).then(() => true)).catch(async (error: unknown) => {
    await stop();
    throw error;
  });
  return { endpoint, port, dir, [Symbol.asyncDispose]: stop };
}

export const placeAt = (endpoint: string, to: string): TargetSettings => ({
  to,
  onRootDisk: false,
  s3: { endpoint, addressing: 'auto', ...account },
});

export const clientOf = (endpoint: string, bucket: string): S3Client =>
  new S3Client({ bucket, settings: { endpoint, addressing: 'auto' }, credentials: account, clock: systemClock });

/** Sets a part of a bucket's configuration, such as `versioning`. */
export async function configure(endpoint: string, bucket: string, part: string, xml: string): Promise<void> {
  await clientOf(endpoint, bucket).text({ method: 'PUT', key: '', query: { [part]: '' }, body: Buffer.from(xml) });
}

export async function makeBucket(endpoint: string, bucket: string, isLocked: boolean): Promise<void> {
  const headers: Record<string, string> = isLocked ? { 'x-amz-bucket-object-lock-enabled': 'true' } : {};
  await clientOf(endpoint, bucket).once({ method: 'PUT', key: '', headers });
  const rule = '<Rule><DefaultRetention><Mode>GOVERNANCE</Mode><Days>1</Days></DefaultRetention></Rule>';
  const lock = `<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>${rule}</ObjectLockConfiguration>`;
  if (isLocked) await configure(endpoint, bucket, 'object-lock', lock);
}

/** The server gets the buckets `open` and `locked`. It responds as soon as it listens, but can create them only a little later. */
const server = (commandFor: Parameters<typeof start>[0]) => async (): Promise<Running> => {
  const running = await start(commandFor, (endpoint) => makeBucket(endpoint, 'open', false));
  await makeBucket(running.endpoint, 'locked', true);
  return running;
};

export const servers = {
  MinIO: server(async (port) => ({
    words: [`${await condaPrograms('minio-server=2025.01.20.14.49.07')}/minio`, 'server', `--address=127.0.0.1:${port}`, 'data'],
    env: {
      ...{ MINIO_ROOT_USER: account.accessKeyId, MINIO_ROOT_PASSWORD: account.secretAccessKey },
      ...{ MINIO_UPDATE: 'off', MINIO_BROWSER: 'off', MINIO_CALLHOME_ENABLE: 'off' },
    },
  })),

  SeaweedFS: server(async (port, dir) => {
    const credentials = [{ accessKey: account.accessKeyId, secretKey: account.secretAccessKey }];
    const identities = [{ name: 'a', credentials, actions: ['Admin', 'Read', 'Write', 'List'] }];
    writeFileSync(join(dir, 's3.json'), JSON.stringify({ identities }));
    const words = [
      `${await condaPrograms('seaweedfs=4.18')}/weed`,
      'server',
      '-dir=.',
      '-ip=127.0.0.1',
      '-master.telemetry=false',
    ];
    words.push('-s3', '-s3.config=s3.json', `-s3.port=${port}`, '-s3.port.iceberg=0', '-s3.localSocket=s3.sock');
    words.push('-filer.localSocket=filer.sock', '-master.volumeSizeLimitMB=64', '-volume.max=50');
    for (const name of ['master', 'volume', 'filer']) words.push(`-${name}.port=${await freePort()}`);
    for (const name of ['master', 'volume', 'filer', 's3']) words.push(`-${name}.port.grpc=${await freePort()}`);
    return { words, env: { AWS_EC2_METADATA_DISABLED: 'true' } };
  }),
};

const proxy = (commandFor: (upstream: string, port: number, dir: string) => Promise<Command>) => (upstream: string) =>
  start(
    (port, dir) => commandFor(upstream, port, dir),
    (endpoint) => clientOf(endpoint, 'open').once({ method: 'GET', key: '', query: { 'list-type': '2' } }),
  );

export const proxies = {
  Caddy: proxy(async (upstream, port, dir) => {
    const site = `http://:${port} {\nbind 127.0.0.1\nencode gzip\nreverse_proxy ${upstream}\n}`;
    writeFileSync(join(dir, 'Caddyfile'), `{\nadmin off\nauto_https off\n}\n${site}\n`);
    return { words: ['caddy', 'run'] };
  }),

  Traefik: proxy(async (upstream, port, dir) => {
    const routers = { s3: { rule: 'Host(`127.0.0.1`)', service: 's3' } };
    const services = { s3: { loadBalancer: { servers: [{ url: upstream }] } } };
    writeFileSync(join(dir, 'routes.yaml'), JSON.stringify({ http: { routers, services } }));
    const silent = ['--global.checkNewVersion=false', '--global.sendAnonymousUsage=false'];
    const options = [`--entryPoints.web.address=127.0.0.1:${port}`, '--providers.file.filename=routes.yaml', ...silent];
    return { words: [await traefikProgram(), ...options] };
  }),
};
