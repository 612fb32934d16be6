/** Real S3 servers, from the directory S3_SERVERS. */
import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import aws4 from 'aws4';
import { retry } from '../../../src/lib/async/retry.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';

export const account = { accessKeyId: 'an-administrator', secretAccessKey: 'a-long-password' };

interface Server {
  program: string;
  args: (dir: string) => string[];
  env?: Record<string, string>;
  port: number;
}

export const servers: Record<'MinIO' | 'SeaweedFS', Server> = {
  MinIO: {
    program: 'minio',
    args: (dir) => ['server', '--address', '127.0.0.1:9000', '--console-address', '127.0.0.1:9001', join(dir, 'data')],
    env: { MINIO_ROOT_USER: account.accessKeyId, MINIO_ROOT_PASSWORD: account.secretAccessKey, MINIO_UPDATE: 'off' },
    port: 9000,
  },
  SeaweedFS: {
    program: 'weed',
    args: (dir) => {
      const { accessKeyId: accessKey, secretAccessKey: secretKey } = account;
      const actions = ['Admin', 'Read', 'Write', 'List'];
      const config = { identities: [{ name: 'a', credentials: [{ accessKey, secretKey }], actions }] };
      writeFileSync(join(dir, 's3.json'), JSON.stringify(config));
      const small = ['-master.volumeSizeLimitMB=64', '-volume.max=50'];
      return ['server', `-dir=${dir}`, '-ip=127.0.0.1', '-s3', `-s3.config=${join(dir, 's3.json')}`, ...small];
    },
    port: 8333,
  },
};

/** Throws unless the request succeeds. */
async function put(endpoint: string, path: string, headers: Record<string, string>, body = ''): Promise<void> {
  const [md5, sha256] = [createHash('md5').update(body).digest('base64'), createHash('sha256').update(body).digest('hex')];
  const all = { ...headers, host: new URL(endpoint).host, 'content-md5': md5, 'x-amz-content-sha256': sha256 };
  const signed = aws4.sign({ service: 's3', region: 'us-east-1', method: 'PUT', path, headers: all, body }, account);
  const answer = await fetch(endpoint + path, { method: 'PUT', headers: signed.headers as Record<string, string>, body });
  if (!answer.ok) throw new Error(`${path}: ${answer.status} ${await answer.text()}`);
}

export async function makeBucket(endpoint: string, bucket: string, isLocked: boolean): Promise<void> {
  await put(endpoint, `/${bucket}`, isLocked ? { 'x-amz-bucket-object-lock-enabled': 'true' } : {});
  const rule = '<Rule><DefaultRetention><Mode>GOVERNANCE</Mode><Days>1</Days></DefaultRetention></Rule>';
  const lock = `<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>${rule}</ObjectLockConfiguration>`;
  if (isLocked) await put(endpoint, `/${bucket}?object-lock`, {}, lock);
}

/** The server has the buckets `open` and `locked`. `dir` is temporary. */
export async function withServer(
  { program, args, env, port }: Server,
  work: (endpoint: string, dir: string) => Promise<void>,
): Promise<void> {
  const dir = mkdtempSync(join(tmpdir(), 'ktk-s3-'));
  const server = spawn(join(process.env.S3_SERVERS ?? '', program), args(dir), {
    env: { ...process.env, ...env },
    stdio: 'ignore',
  });
  const ended = once(server, 'exit');
  try {
    const endpoint = `http://127.0.0.1:${port}`;
    // The server responds as soon as it listens, but can create buckets only a little later.
    await retry({ clock: systemClock, delayMs: 250, attemptsMax: 120 }, () => makeBucket(endpoint, 'open', false));
    await makeBucket(endpoint, 'locked', true);
    await work(endpoint, dir);
  } finally {
    server.kill();
    await ended;
    rmSync(dir, { recursive: true });
  }
}
