/** Runs stock kubectl against a listening API, with a home of its own. */
import { execFile } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ListeningApi } from '../unit/api/listening.ts';

const runTimeoutMs = 180_000;

/**
 * kubectl packs and unpacks its locale's messages at each start: a quarter of a short command's CPU time. This locale has only
 * seven, all in help texts that no test reads; the rest is English.
 */
export const fewMessages = { LC_MESSAGES: 'ko_KR.UTF-8' };

/**
 * The environment for a kubectl that starts no other program (`diff` and `edit` do). The newest kubectl scans PATH for plugins at
 * each start: a tenth of a short command's CPU time.
 */
export const withoutPrograms = { ...fewMessages, PATH: '' };

export interface Ran {
  code: number;
  out: string;
  err: string;
}

export async function kubectlHome(it: ListeningApi) {
  const home = await mkdtemp(join(tmpdir(), 'kontiki-kubectl-'));
  const config = join(home, 'config');
  const data = (pem: string) => Buffer.from(pem).toString('base64');
  await writeFile(
    config,
    JSON.stringify({
      apiVersion: 'v1',
      kind: 'Config',
      'current-context': 'test',
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'admin' } }],
      clusters: [
        {
          name: 'test',
          cluster: { server: `https://127.0.0.1:${it.port}`, 'certificate-authority-data': data(it.issuer.ca) },
        },
      ],
      users: [
        {
          name: 'admin',
          user: { 'client-certificate-data': data(it.admin.cert), 'client-key-data': data(it.admin.key) },
        },
      ],
    }),
    { mode: 0o600 },
  );
  const { PATH, GOGC, GOMAXPROCS } = process.env;
  const env = { ...fewMessages, PATH, GOGC, GOMAXPROCS, HOME: home, KUBECONFIG: config };
  const run = (kubectl: string, args: string[], stdin = '', killed?: AbortSignal): Promise<Ran> =>
    new Promise((resolve) => {
      const options = { env: { ...env, ...withoutPrograms }, timeout: runTimeoutMs, signal: killed };
      const child = execFile(kubectl, args, options, (error, out, err) => {
        resolve({ code: error ? Number(error.code) || 1 : 0, out, err });
      });
      child.stdin?.on('error', () => {});
      child.stdin?.end(stdin);
    });
  const caFile = join(home, 'ca.crt');
  await writeFile(caFile, it.issuer.ca);
  const server = ['--kubeconfig=/dev/null', `--server=https://127.0.0.1:${it.port}`, `--certificate-authority=${caFile}`];
  /** Runs it with a token and nothing else. */
  const runAs = (kubectl: string, token: string, args: string[], stdin?: string) =>
    run(kubectl, [...server, `--token=${token}`, ...args], stdin);
  return { env, run, runAs, close: () => rm(home, { recursive: true, force: true }) };
}
