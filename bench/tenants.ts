/**
 * `bash scripts/bench.sh tenants [NAMESPACES] [STEPS]`: whether a namespace with an application costs a machine more when there are many already.
 * Prints a Markdown row for each step. The pods are on simulated machines, and say that they run as soon as they are bound.
 */
import { setTimeout as wait } from 'node:timers/promises';
import { pidOf } from '../src/cli/lab-state/state.ts';
import type { Client } from '../src/machinery/client/client.ts';
import * as r from '../src/machinery/resources.ts';
import { unless } from '../src/machinery/status.ts';
import { timestamp } from '../src/machinery/timestamps.ts';
import type { Pod } from '../src/machinery/types.ts';
import { Lab } from '../test/support/lab.ts';
import { familyMs, memoryMb, processorMs } from './process-usage.ts';
import { SimulatedMachines } from './simulated-machines.ts';

const total = Number(process.argv[2] ?? 2_000);
const perStep = Math.ceil(total / Number(process.argv[3] ?? 4));
const atOnce = 8;
const replicas = 3;
/** So many pods are replaced in each step, one after the other. */
const replaced = Math.min(50, perStep);
/** Autoscalers look every 15 s. */
const quietMs = 15_000;
const labels = { app: 'web' };
const metadata = { name: 'web' };
const limitRanges = { ...r.configMaps, resource: 'limitranges', kind: 'LimitRange' };

const lab = new Lab();
const daemon = () => pidOf(lab.state.peers[0]!)!;

function objectsOf(namespace: string): [r.Resource, object][] {
  const container = { name: 'c', image: 'none:1', envFrom: [{ configMapRef: metadata }, { secretRef: metadata }] };
  const volumes = [{ name: 'files', persistentVolumeClaim: { claimName: metadata.name } }];
  const pod = { nodeSelector: { simulated: 'yes' }, containers: [container], volumes };
  const size = { storage: '1Gi' };
  const shared = { storageClassName: '', accessModes: ['ReadWriteMany'] };
  const selector = { matchLabels: labels };
  const paths = [{ path: '/', pathType: 'Prefix', backend: { service: { ...metadata, port: { number: 80 } } } }];
  const jobTemplate = { spec: { template: { spec: { ...pod, restartPolicy: 'Never' } } } };
  const roleRef = { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'admin' };
  const scaleTargetRef = { apiVersion: 'apps/v1', kind: 'Deployment', ...metadata };
  return [
    [limitRanges, { spec: { limits: [{ type: 'Container', defaultRequest: { cpu: '10m', memory: '16Mi' } }] } }],
    [r.resourceQuotas, { spec: { hard: { pods: '20', 'requests.cpu': '4', services: '5' } } }],
    [r.roleBindings, { roleRef, subjects: [{ kind: 'Group', name: namespace }] }],
    [r.networkPolicies, { spec: { podSelector: {}, ingress: [{ from: [{ podSelector: {} }] }] } }],
    [r.configMaps, { data: { team: namespace } }],
    [r.secrets, { stringData: { password: namespace } }],
    [
      r.persistentVolumes,
      {
        metadata: { name: namespace },
        spec: { ...shared, capacity: size, nfs: { server: 'files.example', path: `/${namespace}` } },
      },
    ],
    [r.persistentVolumeClaims, { spec: { ...shared, resources: { requests: size }, volumeName: namespace } }],
    [r.ingresses, { spec: { rules: [{ host: `${namespace}.example`, http: { paths } }] } }],
    [r.podDisruptionBudgets, { spec: { selector, maxUnavailable: 1 } }],
    [r.cronJobs, { spec: { schedule: '0 0 1 1 *', jobTemplate } }],
    [r.deployments, { spec: { replicas, selector, template: { metadata: { labels }, spec: pod } } }],
    [r.horizontalPodAutoscalers, { spec: { scaleTargetRef, minReplicas: replicas, maxReplicas: 2 * replicas } }],
    [r.services, { spec: { selector: labels, ports: [{ port: 80 }] } }],
  ];
}

/** Does for each pod what its machine would, until the signal is aborted. */
async function playMachines(client: Client, signal: AbortSignal): Promise<void> {
  let count = 0;
  const play = async ({ metadata: { name, namespace = '', deletionTimestamp }, spec, status }: Pod) => {
    if (deletionTimestamp) return client.delete(r.pods, name, { namespace, gracePeriodSeconds: 0 });
    if (!spec?.nodeName || status?.phase !== 'Pending') return;
    const podIP = `100.64.${++count >> 7}.${1 + (count & 127)}`;
    const conditions = [{ type: 'Ready', status: 'True', lastTransitionTime: timestamp(Date.now()) }];
    const running = { phase: 'Running', podIP, podIPs: [{ ip: podIP }], conditions };
    await client.patch(r.pods, name, 'strategic', { status: running }, { namespace, subresource: 'status' });
  };
  for await (const { type, object } of client.watch(r.pods, { signal })) {
    if (type === 'ADDED' || type === 'MODIFIED') void unless('NotFound', play(object));
  }
}

async function addTenant(client: Client, namespace: string): Promise<void> {
  await client.create(r.namespaces, { metadata: { name: namespace } });
  for (const [resource, object] of objectsOf(namespace))
    await client.create(resource, { metadata, ...object }, resource.namespaced ? { namespace } : {});
  while ((await client.get(r.deployments, metadata.name, { namespace })).status?.availableReplicas !== replicas) await wait(100);
}

/** Milliseconds of the main thread, of the control loops, and of the agent with its programs. */
async function usedBy(work: () => Promise<unknown>): Promise<number[]> {
  const now = () => {
    const threads = processorMs(daemon(), ['control-loops']);
    const own = [...threads.values()].reduce((sum, ms) => sum + ms, 0);
    return [threads.get('main')!, threads.get('control-loops')!, familyMs(daemon()) - own];
  };
  const before = now();
  await work();
  return now().map((ms, index) => ms - before[index]!);
}

/** Deletes a pod, and waits for the one that takes its place. */
async function replacePod(client: Client, namespace: string): Promise<void> {
  const running = async () =>
    (await client.list(r.pods, { namespace, fieldSelector: 'status.phase=Running' })).items.map(({ metadata }) => metadata.name);
  const [name = ''] = await running();
  await client.delete(r.pods, name, { namespace });
  for (let now = [name]; now.includes(name) || now.length < replicas; now = await running()) await wait(100);
}

async function removalMs(client: Client, namespace: string): Promise<number> {
  const beganMs = performance.now();
  await client.delete(r.namespaces, namespace);
  while (await unless('NotFound', client.get(r.namespaces, namespace))) await wait(20);
  return performance.now() - beganMs;
}

async function measure(client: Client): Promise<void> {
  const machines = new SimulatedMachines(client);
  await machines.growTo(Math.ceil((total * replicas) / 100));
  const over = new AbortController();
  const played = playMachines(client, over.signal).catch((error) => over.signal.aborted || Promise.reject(error));
  console.log(
    '| namespaces | each new one, ms: main thread / loops / agent | a replaced pod, ms | at rest, % | one is deleted after | memory |',
  );
  console.log('|---|---|---|---|---|---|');
  for (let first = 0; first < total; first += perStep) {
    const waiting = Array.from({ length: perStep }, (_, index) => `team-${first + index}`).values();
    const addSome = async () => {
      for (const namespace of waiting) await addTenant(client, namespace);
    };
    const adding = await usedBy(() => Promise.all(Array.from({ length: atOnce }, addSome)));
    const replacing = await usedBy(async () => {
      for (let index = 0; index < replaced; index++) await replacePod(client, `team-${first + index}`);
    });
    const removal = `${((await removalMs(client, `team-${first}`)) / 1_000).toFixed(1)} s`;
    await wait(quietMs / 3);
    const resting = await usedBy(() => wait(quietMs));
    const each = (used: number[], count: number) => used.map((ms) => (ms / count).toFixed(0)).join(' / ');
    const shares = resting.map((ms) => ((100 * ms) / quietMs).toFixed(1)).join(' / ');
    console.log(
      `| ${first + perStep} | ${each(adding, perStep)} | ${each(replacing, replaced)} | ${shares} | ${removal} | ${memoryMb(daemon()).toFixed(0)} MB |`,
    );
  }
  over.abort();
  await Promise.all([played, machines.stop()]);
}

try {
  await lab.up(1);
  await lab.ask(measure);
} finally {
  await lab.down();
}
