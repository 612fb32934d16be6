/** What ages a lived-in cluster. An operation leaves only objects that the cluster limits by itself. */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { finished } from 'node:stream/promises';
import { createHelmSecrets } from '../../../bench/lived-in/fill.ts';
import { OperatorLoad } from '../../../bench/lived-in/load.ts';
import { runConcurrently } from '../../../bench/measure.ts';
import { inDefault } from '../../../bench/one-node/waiting.ts';
import { restorationPath } from '../../../src/api/requests/authorization.ts';
import { labAccess } from '../../../src/local-cluster/api.ts';
import type { LabPeer } from '../../../src/local-cluster/state/state.ts';
import type { HttpClient } from '../../../src/machinery/client/http-client.ts';
import type { Pod } from '../../../src/machinery/kinds/types.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { ifFound } from '../../../src/machinery/values/status.ts';
import type { Lab } from '../../support/lab.ts';

export const image = 'busybox:1';
const podsAtOnce = 50;
/** Fewer than an Event recorder queues. */
const failuresAtOnce = 400;

function podSpec(nodeName: string, script: string): NonNullable<Pod['spec']> {
  const containers = [{ name: 'main', image, command: ['sh', '-c', script] }];
  return { containers, nodeSelector: { 'kubernetes.io/hostname': nodeName }, terminationGracePeriodSeconds: 0 };
}

function claim(name: string, storageClassName: string, sizeMiB: number) {
  const resources = { requests: { storage: `${sizeMiB}Mi` } };
  return { metadata: { name }, spec: { storageClassName, accessModes: ['ReadWriteOnce' as const], resources } };
}

/** Its requests go to one node, and its pods run there. */
export class Workload {
  readonly #lab: Lab;
  readonly #peer: LabPeer;

  constructor(lab: Lab, peer: LabPeer) {
    this.#lab = lab;
    this.#peer = peer;
  }

  /** Lease renewals and status updates, under 300 new watches. */
  async operate(writes: number): Promise<void> {
    const load = new OperatorLoad(labAccess({ ...this.#lab.state, port: this.#peer.localPort }));
    try {
      await load.start();
      await runConcurrently(24, writes, () => load.write());
    } finally {
      load.close();
    }
    if (load.errors.length > 0) throw load.errors[0];
  }

  /** Replaces the ten Secrets of a Helm release. */
  upgradeRelease(release: number): Promise<void> {
    return this.#request(async (client) => {
      const { items } = await client.list(r.secrets, { labelSelector: `name=app-${release}` });
      for (const { metadata } of items) await client.delete(r.secrets, metadata.name, { namespace: metadata.namespace });
      await createHelmSecrets(client, 10 * release, 10 * (release + 1));
    });
  }

  /** Pods that log `lines` of 1 KiB, end, and are deleted. */
  async runPods(count: number, lines = 1): Promise<void> {
    const spec = {
      ...podSpec(this.#peer.name, `busybox yes $(printf %01023d 0) | head -n ${lines}`),
      restartPolicy: 'Never' as const,
    };
    for (let left = count; left > 0; left -= podsAtOnce) {
      await this.#inNamespace(async (client, namespace) => {
        await runConcurrently(16, Math.min(left, podsAtOnce), async (number) => {
          await client.create(r.pods, { metadata: { name: `pod-${number}`, namespace }, spec });
        });
        await this.#untilPods(client, namespace, ({ status }) => status?.phase === 'Succeeded');
      });
    }
  }

  /** Each leaves an Event of the agent and a terminated pod, without the cost of a container. */
  failAdmission(count: number): Promise<void> {
    return this.#failPods(count, { nodeName: this.#peer.name }, async (client, namespace) => {
      await this.#untilPods(client, namespace, ({ status }) => status?.phase === 'Failed');
    });
  }

  /** Each leaves an Event of the scheduler, a recorded decision and a terminated pod. */
  failScheduling(count: number): Promise<void> {
    return this.#failPods(count, {}, async (client, namespace) => {
      const pods = await this.#untilPods(client, namespace, ({ status }) => Boolean(status?.conditions?.length));
      await runConcurrently(32, pods.length, async (index) => {
        const { name } = pods[index]!.metadata;
        await client.patch(r.pods, name, 'merge', { status: { phase: 'Failed' } }, { namespace, subresource: 'status' });
      });
    });
  }

  /** Each PVC leaves an Event of a controller. */
  async failProvisioning(count: number): Promise<void> {
    for (let left = count; left > 0; left -= failuresAtOnce) {
      await this.#inNamespace(async (client, namespace) => {
        const batch = Math.min(left, failuresAtOnce);
        await runConcurrently(32, batch, async (number) => {
          await client.create(r.persistentVolumeClaims, claim(`data-${number}`, 'missing', 1), { namespace });
        });
        await this.#untilEvents(client, namespace, batch);
      });
    }
  }

  /** Pods whose claims have 32 selectors each. Only the last one rejects the device, so the scheduler evaluates all. */
  failAllocation(count: number): Promise<void> {
    const driver = 'gpu.example.com';
    const selector = (_: unknown, index: number) => ({
      cel: { expression: `device.driver.matches('^aging-${randomUUID()}$') == ${index === 31}` },
    });

    return this.#inNamespace(async (client, namespace) => {
      const pool = { name: 'gpu', generation: 1, resourceSliceCount: 1 };
      const slice = { driver, pool, allNodes: true, devices: [{ name: 'gpu' }] };
      await client.create(r.resourceSlices, { metadata: { name: 'gpu' }, spec: slice });
      await client.create(r.deviceClasses, { metadata: { name: 'gpu' }, spec: {} });

      await runConcurrently(4, count, async (number) => {
        const metadata = { name: `job-${number}`, namespace };
        const exactly = { deviceClassName: 'gpu', selectors: Array.from({ length: 32 }, selector) };
        await client.create(r.resourceClaims, { metadata, spec: { devices: { requests: [{ name: 'gpu', exactly }] } } });
        const resourceClaims = [{ name: 'gpu', resourceClaimName: metadata.name }];
        await client.create(r.pods, { metadata, spec: { ...podSpec(this.#peer.name, ':'), resourceClaims } });
      });
      await this.#untilPods(client, namespace, ({ status }) => Boolean(status?.conditions?.length));
    });
  }

  /** Each size leaves a file system template. */
  useVolumes(sizes: number): Promise<void> {
    return this.#inNamespace(async (client, namespace) => {
      const claims = Array.from({ length: sizes }, (_, number) => claim(`data-${number}`, 'local', 64 + 4 * number));
      for (const one of claims) await client.create(r.persistentVolumeClaims, one, { namespace });

      const volumes = claims.map(({ metadata: { name } }) => ({ name, persistentVolumeClaim: { claimName: name } }));
      const spec = { ...podSpec(this.#peer.name, ':'), volumes, restartPolicy: 'Never' as const };
      spec.containers[0]!.volumeMounts = volumes.map(({ name }) => ({ name, mountPath: `/${name}` }));
      await client.create(r.pods, { metadata: { name: 'db', namespace }, spec });
      await this.#untilPods(client, namespace, ({ status }) => status?.phase === 'Succeeded');
    });
  }

  /** A pod that stays, and whose log is rotated more often than files are kept. Its Ingress starts haproxy on all nodes. */
  startServer(): Promise<void> {
    const { name } = this.#peer;
    const script = 'for i in 1 2 3 4 5 6 7; do busybox yes $(printf %01023d 0) | head -n 10240; sleep 15; done; exec sleep 99999';
    const backend = { service: { name, port: { number: 80 } } };
    const rules = [{ host: `${name}.aging.test`, http: { paths: [{ path: '/', pathType: 'Prefix' as const, backend }] } }];

    return this.#request(async (client) => {
      const metadata = { name, namespace: 'default', labels: { app: name } };
      await client.create(r.pods, { metadata, spec: podSpec(name, script) });
      await client.create(r.services, { metadata, spec: { selector: metadata.labels, ports: [{ port: 80 }] } });
      await client.create(r.ingresses, { metadata, spec: { rules } });
    });
  }

  /** Each undo leaves a record. */
  undoChanges(count: number): Promise<void> {
    return this.#request(async (client) => {
      const { metadata } = await client.create(r.configMaps, { metadata: { name: 'undone' }, data: { a: 'right' } }, inDefault);
      const path = `${restorationPath}?of=configmaps/undone&namespace=default&revision=${metadata.resourceVersion}`;

      for (let left = count; left > 0; left--) {
        await client.patch(r.configMaps, 'undone', 'merge', { data: { a: 'wrong' } }, inDefault);
        await finished((await client.stream('POST', path, {})).resume());
      }
    });
  }

  createEvents(count: number): Promise<void> {
    return this.#request((client) =>
      runConcurrently(64, count, async () => {
        const name = randomUUID();
        const involvedObject = { kind: 'App', namespace: 'default', name };
        await client.create(r.events, { metadata: { name }, involvedObject, type: 'Normal', reason: 'Synced' }, inDefault);
      }),
    );
  }

  /** The garbage collector deletes them, and remembers that their owners are absent. */
  createOrphans(count: number): Promise<void> {
    return this.#request((client) =>
      runConcurrently(32, count, async () => {
        const uid = randomUUID();
        const ownerReferences = [{ apiVersion: 'v1', kind: 'Service', name: 'missing', uid }];
        await client.create(r.configMaps, { metadata: { name: uid, ownerReferences } }, inDefault);
      }),
    );
  }

  scrapeMetrics(): Promise<void> {
    return this.#request(async (client) => finished((await client.stream('GET', '/metrics')).resume()));
  }

  countStored(resource: string): Promise<number> {
    return this.metric(`apiserver_storage_objects{resource="${resource}"}`);
  }

  metric(name: string): Promise<number> {
    return this.#lab.request(async (client) => {
      const series = new RegExp(`\n${name.replace(/[{}]/g, '\\$&')} (\\d+)\n`);
      let text = '';
      for await (const chunk of await client.stream('GET', '/metrics')) {
        text += chunk;
        const found = series.exec(text);
        if (found) return Number(found[1]);
      }
      throw new Error(`no metric ${name}`);
    }, this.#peer.number);
  }

  /** A Deployment behind a Service, with probes, an exec, and followed logs. */
  deploy(): Promise<void> {
    return this.#inNamespace(async (client, namespace) => {
      const labels = { app: 'web' };
      const metadata = { name: 'web', namespace };
      const spec = podSpec(this.#peer.name, 'echo started; exec sleep 9999');
      spec.containers[0]!.readinessProbe = { exec: { command: ['true'] }, periodSeconds: 1, timeoutSeconds: 30 };
      const template = { metadata: { labels }, spec };
      await client.create(r.services, { metadata, spec: { selector: labels, ports: [{ port: 80 }] } });
      await client.create(r.deployments, { metadata, spec: { selector: { matchLabels: labels }, template } });

      const pod = await this.#lab.eventually('a ready pod', async () => {
        const { items } = await client.list(r.pods, { namespace });
        return items.find(({ status }) => status?.containerStatuses?.[0]?.ready)?.metadata.name;
      });
      await this.#lab.ok(['exec', '-n', namespace, pod, '--', 'true'], { peer: this.#peer.number });
      await runConcurrently(2, 20, async () => {
        const log = await client.stream('GET', `/api/v1/namespaces/${namespace}/pods/${pod}/log?follow=true`);
        await once(log, 'data');
        log.destroy();
      });
    });
  }

  /** Deletes a ConfigMap that a controller restores, which also works when the budget is used up. */
  untilControllersRun(): Promise<void> {
    const rootCa = [r.configMaps, 'kube-root-ca.crt', { namespace: 'default' }] as const;
    return this.#request(async (client) => {
      await this.#until('writes work', () => client.delete(...rootCa).then(() => true));
      await this.#lab.eventually('controllers run', () => client.get(...rootCa));
    });
  }

  /** Each pod has its own name prefix and spec, since caches have an entry for each of those. */
  #failPods(
    count: number,
    binding: { nodeName?: string },
    finish: (client: HttpClient, namespace: string) => Promise<void>,
  ): Promise<void> {
    return this.#request(async (client) => {
      for (let left = count; left > 0; left -= failuresAtOnce) {
        const namespace = (await client.create(r.namespaces, { metadata: { generateName: 'failed-' } })).metadata.name;
        const batch = Math.min(left, failuresAtOnce);
        await runConcurrently(32, batch, async (number) => {
          const spec = { ...podSpec('missing', `: ${left - number}`), ...binding, automountServiceAccountToken: false };
          await client.create(r.pods, { metadata: { generateName: `pod-${number}-`, namespace }, spec });
        });
        await finish(client, namespace);
        await this.#untilEvents(client, namespace, batch);
      }
    });
  }

  /** A recorder that falls behind drops Events. */
  #untilEvents(client: HttpClient, namespace: string, count: number): Promise<void> {
    return this.#until(
      'each object has its Event',
      async () => (await client.list(r.events, { namespace })).items.length >= count,
    );
  }

  #untilPods(client: HttpClient, namespace: string, isDone: (pod: Pod) => boolean): Promise<Pod[]> {
    return this.#lab.eventually('the pods are done', async () => {
      const { items } = await client.list(r.pods, { namespace });
      return items.every(isDone) ? items : undefined;
    });
  }

  /** The namespace takes its Events with it, which would otherwise stay for an hour. */
  #inNamespace(work: (client: HttpClient, namespace: string) => Promise<void>): Promise<void> {
    return this.#request(async (client) => {
      const { name } = (await client.create(r.namespaces, { metadata: { generateName: 'aging-' } })).metadata;
      await work(client, name);

      await client.delete(r.namespaces, name);
      await this.#until(`${name} is deleted`, async () => !(await ifFound(client.get(r.namespaces, name))));
    });
  }

  #request(work: (client: HttpClient) => Promise<void>): Promise<void> {
    return this.#lab.request(work, this.#peer.number);
  }

  async #until(what: string, holds: () => Promise<boolean>): Promise<void> {
    await this.#lab.eventually(what, async () => (await holds()) || undefined);
  }
}
