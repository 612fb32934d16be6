/** The project's images and files: nginx, an application, a worker, a migration and PostgreSQL. */
import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { busyboxImage, type ImageArchive, nginxImage, programFiles } from '../../../scripts/image-archive.ts';
import { postgresImage } from '../postgres/image.ts';
import type { Fault, Version } from './plan.ts';

export const namespace = 'shop';
export const publishedPort = 8080;
/** Its health check is wrong from the first day. */
export const neverHealthy = 'metrics';
export const replicas = { proxy: 1, app: 1, worker: 1, db: 1, search: 1, [neverHealthy]: 1 };
/** Followed by the code's version. It is in that build's last layer, and nowhere else. */
export const buildMark = 'mark-of-build-';

export function importedImages(): ImageArchive[] {
  const postgres = postgresImage('postgres:test');
  const files = { ...postgres.files, 'data/.keep': { text: '' } };
  return [nginxImage('nginx:test', ''), { ...postgres, files, owners: { data: 70 } }];
}

/** Has Perl and psql. */
export function baseImage(): ImageArchive {
  const psql = '/usr/lib/postgresql/15/bin/psql';
  const perlBase = `/usr/lib/${process.arch === 'x64' ? 'x86_64' : 'aarch64'}-linux-gnu/perl-base`;
  const modules = readdirSync(perlBase, { withFileTypes: true, recursive: true })
    .filter(({ name }) => /\.(pm|so)$/.test(name))
    .map(({ parentPath, name }) => join(parentPath, name));

  return busyboxImage('localhost/base:test', {
    env: [`PATH=${dirname(psql)}:/usr/bin:/bin`],
    history: [{ created: '2020-01-01T00:00:00Z' }],
    files: {
      ...programFiles('/usr/bin/perl'),
      ...programFiles(psql),
      ...Object.fromEntries(modules.map((file) => [file.slice(1), { from: file }])),
    },
  });
}

/** By path. */
export function projectFiles({ code, setting, proxy }: Version, fault: Fault | undefined): Record<string, string> {
  const only = (when: Fault, text: string) => (fault === when ? text : '');
  return {
    'compose.yaml': JSON.stringify(composeFile(code, fault), undefined, 2),
    'app.env': `SETTING=${setting}\n${only('wrong-setting', 'PGDATABASE=missing_database')}`,
    // nginx resolves the name once, and retries nothing.
    'nginx.conf': `user root; pid /tmp/pid; error_log stderr; events {} ${only('invalid-proxy-config', 'missing_directive;')}
      http { access_log off; server { listen 80; location / {
        proxy_pass http://app:8000; proxy_next_upstream off; add_header X-Proxy ${proxy} always;
      } } }`,
    'app/Dockerfile': `FROM localhost/base:test\nCOPY src ${only('failing-build', 'missing-file')} /src/`,
    'app/src/mark': `${buildMark}${code}\n`,
    'app/src/app.pl': readFileSync(join(import.meta.dirname, 'app.pl'), 'utf8'),
    'app/src/app.sh': `exec perl /src/app.pl ${code} ${fault === 'unhealthy-app' ? 'unhealthy' : 'healthy'}`,
    'app/src/worker.sh': `${only('crashing-worker', 'sleep 3; echo the queue is corrupt; exit 1')}
      while sleep 1; do busybox timeout 10 psql -qX -c 'update orders set worker = ${code} where worker is null'; done`,
    // Each version of the application needs its own column.
    'app/src/migration.sql': `${only('failing-migration', 'table missing_table;')} ${only('slow-migration', 'select pg_sleep(15);')}
      create table if not exists orders (id int primary key, worker int);
      alter table orders add column if not exists column_${code} boolean;`,
  };
}

/** It never starts again if it is stopped halfway. */
const conversion = `[ ! -e /data/half ] || { echo the data is half converted; exit 1; }
  [ -z "$$FORMAT" ] || [ -e /data/$$FORMAT ] || { : > /data/half; sleep 75; : > /data/$$FORMAT; busybox rm /data/half; }
  : > /tmp/ready; exec sleep 99999`;

function composeFile(code: number, fault: Fault | undefined): object {
  const restart = 'unless-stopped';
  const built = { image: 'shop-app', environment: { PGHOST: 'db', PGUSER: 'postgres', PGCONNECT_TIMEOUT: '10' } };
  const simple = { image: 'nginx:test', restart, init: true };
  const migrated = { migrate: { condition: 'service_completed_successfully' } };
  const resources = fault === 'unschedulable-app' ? { reservations: { memory: '100000g' } } : undefined;

  const services = {
    proxy: {
      image: 'nginx:test',
      restart,
      stop_signal: 'SIGQUIT',
      ports: [`${publishedPort}:80`],
      volumes: ['./nginx.conf:/etc/nginx/nginx.conf:ro'],
      depends_on: ['app'],
      ...(fault === 'missing-image' && { image: 'localhost/missing-image', pull_policy: 'never' }),
      ...(fault === 'crashing-proxy' && { command: ['sh', '-c', 'nginx; sleep 3; echo the proxy has crashed; exit 1'] }),
    },
    app: {
      ...built,
      restart,
      build: 'app',
      command: 'sh /src/app.sh',
      env_file: 'app.env',
      healthcheck: { test: 'wget -qO- http://127.0.0.1:8000/health' },
      deploy: { replicas: replicas.app, resources },
      depends_on: migrated,
    },
    worker: { ...built, restart, init: true, command: 'sh /src/worker.sh', depends_on: migrated },
    migrate: {
      ...built,
      command: 'psql -X -v ON_ERROR_STOP=1 -f /src/migration.sql',
      depends_on: { db: { condition: 'service_healthy' } },
    },
    db: {
      image: 'postgres:test',
      restart,
      user: '70:70',
      stop_signal: 'SIGINT',
      healthcheck: { test: "psql -h 127.0.0.1 -U postgres -c 'select 1'" },
      volumes: ['data:/data'],
    },
    search: {
      ...simple,
      command: ['sh', '-c', conversion],
      environment: { FORMAT: fault === 'slow-conversion' ? `format-${code}` : '' },
      healthcheck: { test: 'busybox test -e /tmp/ready', interval: '1s' },
      volumes: ['index:/data'],
    },
    [neverHealthy]: {
      ...simple,
      command: 'sleep 99999',
      environment: { CODE: code },
      healthcheck: { test: 'exit 1', interval: '1s' },
    },
  };
  return {
    name: 'shop',
    services,
    volumes: { data: { driver_opts: { size: '256m' } }, index: { driver_opts: { size: '16m' } } },
  };
}
