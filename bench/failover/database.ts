/** PostgreSQL as a chart deploys it, its image in a registry, and its clients. */
import { randomBytes } from 'node:crypto';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { busyboxImage, programFiles, writeImageArchive } from '../../scripts/image-archive.ts';
import { podPaths } from '../../src/agent/pod-facts/record.ts';
import { pathsOf } from '../../src/config/config.ts';
import { peerOf } from '../../src/local-cluster/state/state.ts';
import { standbyState } from '../../src/machinery/pods/standby-images.ts';
import { nodes, persistentVolumes, pods, services } from '../../src/machinery/resources/resources.ts';
import { replicaRecordOf } from '../../src/machinery/volumes/replica-record.ts';
import { postgresImage, programs } from '../../test/long/postgres/image.ts';
import { isReady, when } from '../../test/support/api-objects.ts';
import { volumeOf } from '../../test/support/failover.ts';
import { sharedHost } from '../../test/support/image-origins.ts';
import type { Lab } from '../../test/support/lab.ts';
import type { LabRegistry } from '../../test/support/registry.ts';

const namespace = 'default';
const image = `${sharedHost}/postgres:15`;
/** Random, so that the compressed image has this size too. */
const fillerBytes = 300_000_000;

export async function pushImage(lab: Lab, registry: LabRegistry): Promise<void> {
  const [filler, archive] = [join(lab.dir, 'filler'), join(lab.dir, 'postgres.tar')];
  writeFileSync(filler, randomBytes(fillerBytes));
  const base = postgresImage(image);
  const files = { ...base.files, ...programFiles(join(programs, 'pg_isready')), filler: { from: filler } };
  // As in the official image: with SIGTERM, PostgreSQL waits until its clients leave.
  writeImageArchive(archive, { ...base, files, stopSignal: 'SIGINT' });
  await registry.push(archive, 'postgres:15');
  for (const file of [filler, archive]) rmSync(file);
}

/** The pods of `client` only lend their network to psql, on whichever node a case spares. */
const manifests = (initialDelaySeconds: number) => `
apiVersion: v1
kind: Service
metadata: { name: db }
spec: { selector: { app: db }, ports: [{ port: 5432 }] }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: db }
spec:
  selector: { matchLabels: { app: db } }
  template:
    metadata: { labels: { app: db } }
    spec:
      securityContext: { runAsUser: 70, runAsGroup: 70, fsGroup: 70, fsGroupChangePolicy: OnRootMismatch }
      containers:
      - name: db
        image: ${image}
        readinessProbe:
          exec: { command: [sh, -c, exec pg_isready -U postgres -h 127.0.0.1] }
          initialDelaySeconds: ${initialDelaySeconds}
          periodSeconds: 10
          timeoutSeconds: 5
          failureThreshold: 6
        volumeMounts: [{ name: data, mountPath: /data }]
  volumeClaimTemplates:
  - metadata: { name: data }
    spec: { storageClassName: mirrored, accessModes: [ReadWriteOnce], resources: { requests: { storage: 256Mi } } }
---
apiVersion: apps/v1
kind: DaemonSet
metadata: { name: client }
spec:
  selector: { matchLabels: { app: client } }
  template:
    metadata: { labels: { app: client } }
    spec:
      terminationGracePeriodSeconds: 0
      containers: [{ name: idle, image: 'busybox:test', command: [sleep, inf] }]
`;

export async function deploy(lab: Lab, initialDelaySeconds: number): Promise<void> {
  const archive = join(lab.dir, 'busybox.tar');
  writeImageArchive(archive, busyboxImage('busybox:test'));
  await lab.dev('image', 'import', archive);
  await lab.ok(['apply', '-f', '-'], { input: manifests(initialDelaySeconds) });
}

/** The nodes, by what they are to the database. */
export interface Roles {
  volume: string;
  primary: string;
  standby: string;
  client: string;
}

/** Resolves once the database is ready, and has a second replica in sync. */
export function settled(lab: Lab): Promise<Roles> {
  return lab.eventually('a ready database with two replicas', async () => {
    const volume = await volumeOf(lab, 'data-db-0');
    const pod = await lab.request((client) => client.get(pods, 'db-0', { namespace }));
    const record = replicaRecordOf(await lab.request((client) => client.get(persistentVolumes, volume)));
    const [primary, standby, third] = record?.current ?? [];
    if (!isReady(pod) || pod.metadata.deletionTimestamp || !primary || primary !== pod.spec?.nodeName) return undefined;
    const client = lab.state.peers.find(({ name }) => name !== primary && name !== standby)?.name;
    return standby && client && !third ? { volume, primary, standby, client } : undefined;
  });
}

export async function awaitImage(lab: Lab, node: string): Promise<void> {
  const pod = await lab.request((client) => client.get(pods, 'db-0', { namespace }));
  await when(lab, nodes, node, (found) => found && standbyState(pod, found).state === 'ready');
}

/**
 * The command line of psql in a pod's network on that node, through the Service. It gives up on a silent server only after 30 s,
 * so any quicker reconnect is the cluster's doing.
 */
export async function psqlOn(lab: Lab, node: string): Promise<string[]> {
  const selection = { namespace, labelSelector: 'app=client', fieldSelector: `spec.nodeName=${node}` };
  const pod = await lab.eventually(`a client on ${node}`, async () =>
    (await lab.request((client) => client.list(pods, selection))).items.find(isReady),
  );
  const service = await lab.request((client) => client.get(services, 'db', { namespace }));
  const { netns } = podPaths(pathsOf(peerOf(lab.state, node).dataDir).agent, pod.metadata.uid as string);
  const target = `host=${service.spec?.clusterIP} user=postgres tcp_user_timeout=30000 keepalives_idle=30`;
  return ['nsenter', `--net=${netns}`, join(programs, 'psql'), '-qAtX', target];
}
