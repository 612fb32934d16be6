/** An image with Debian's PostgreSQL 15, built from the host's packages. Its volume is at /data; it runs as user 70. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { busyboxImage, type ImageArchive, programFiles } from '../../../scripts/image-archive.ts';

export const programs = '/usr/lib/postgresql/15/bin';
/** The JIT compiler, whose library has a hundred megabytes. */
const leftOut = /llvmjit/;

/** Starts over if it was killed while initializing the database. */
const start = `set -e
cd /data
if [ ! -d db ]; then
  rm -rf new
  initdb -D new -U postgres --auth=trust --no-locale --encoding=UTF8 --no-sync > /dev/null
  echo 'host all all all trust' >> new/pg_hba.conf
  sync -f new
  mv new db
fi
exec postgres -D db -k /tmp -c 'listen_addresses=*' -c jit=off -c shared_buffers=16MB
`;

export function postgresImage(reference: string): ImageArchive {
  const dirs = ['/usr/share/postgresql/15', '/usr/lib/postgresql/15/lib'];
  const files = dirs.flatMap((dir) =>
    readdirSync(dir, { withFileTypes: true, recursive: true })
      .filter((entry) => entry.isFile() && !leftOut.test(entry.name))
      .map((entry) => join(entry.parentPath, entry.name)),
  );
  const zones = ['UTC', 'GMT'].map((name) => `/usr/share/zoneinfo/${name}`);
  return busyboxImage(reference, {
    cmd: ['sh', '/start'],
    env: [`PATH=${programs}:/bin`, 'TZ=UTC'],
    files: {
      ...Object.fromEntries([...files, ...zones].map((file) => [file.slice(1), { from: file }])),
      ...Object.assign({}, ...['postgres', 'initdb', 'psql'].map((name) => programFiles(join(programs, name)))),
      'etc/passwd': { text: 'root:x:0:0:root:/root:/bin/sh\npostgres:x:70:70::/data:/bin/sh\n' },
      'etc/group': { text: 'root:x:0:\npostgres:x:70:\n' },
      start: { text: start },
    },
  });
}

const sidecarOf = (script: string): string => `
      - name: sidecar
        image: postgres:test
        command: [sh, -c, ${JSON.stringify(script)}]
        volumeMounts: [{ name: data, mountPath: /data }]`;

/** `sidecar`: the shell script of a second container with the same volume. */
export const postgresSet = (
  name: string,
  replicas: number,
  storageClass: string,
  sidecar?: string,
): string => `apiVersion: apps/v1
kind: StatefulSet
metadata: { name: ${name} }
spec:
  serviceName: ${name}
  replicas: ${replicas}
  podManagementPolicy: Parallel
  selector: { matchLabels: { app: ${name} } }
  template:
    metadata: { labels: { app: ${name} } }
    spec:
      securityContext: { runAsUser: 70, runAsGroup: 70, fsGroup: 70, fsGroupChangePolicy: OnRootMismatch }
      containers:
      - name: db
        image: postgres:test
        readinessProbe:
          exec: { command: [psql, -h, /tmp, -U, postgres, -c, select 1] }
          periodSeconds: 1
          timeoutSeconds: 10
        volumeMounts: [{ name: data, mountPath: /data }]${sidecar ? sidecarOf(sidecar) : ''}
  volumeClaimTemplates:
  - metadata: { name: data }
    spec:
      storageClassName: ${storageClass}
      accessModes: [ReadWriteOnce]
      resources: { requests: { storage: 256Mi } }
`;
