/** A local cluster whose one node runs a writer of each kind on shared disks, and the outages of that node. */
import { globSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { busyboxImage, writeImageArchive } from '../../scripts/image-archive.ts';
import { trySignal } from '../../src/local-cluster/peers.ts';
import { peerOf } from '../../src/local-cluster/state/state.ts';
import type { Pod } from '../../src/machinery/kinds/types.ts';
import { isReady } from '../../src/machinery/objects/conditions.ts';
import * as r from '../../src/machinery/resources/resources.ts';
import type { GrpcServer } from './grpc-server.ts';
import { Lab } from './lab.ts';
import { SharedDisk, serveDiskDriver } from './shared-disks.ts';

const namespace = 'default';

const drivers = {
  san: { attachRequired: true, detachCutsOff: false },
  nas: { attachRequired: false, detachCutsOff: false },
  cloud: { attachRequired: true, detachCutsOff: true },
};

interface Writer {
  name: string;
  driver: keyof typeof drivers;
  kind: 'StatefulSet' | 'Deployment';
  onLeaseLoss?: 'Stop';
}

/** These wait for their node. */
const waiting: Writer[] = [
  { name: 'san-set', driver: 'san', kind: 'StatefulSet' },
  { name: 'san-recreate', driver: 'san', kind: 'Deployment' },
  { name: 'san-stop', driver: 'san', kind: 'StatefulSet', onLeaseLoss: 'Stop' },
  { name: 'nas-set', driver: 'nas', kind: 'StatefulSet' },
  { name: 'nas-recreate', driver: 'nas', kind: 'Deployment' },
];
/** Its driver has the opt-in. */
const moving: Writer = { name: 'cloud-set', driver: 'cloud', kind: 'StatefulSet' };
const writers = [...waiting, moving];

export const outages = ['stop', 'kill', 'hang', 'cut', 'pause'] as const;
export type Outage = (typeof outages)[number];

function objectsOf({ name, driver, kind, onLeaseLoss }: Writer): [r.Resource, object][] {
  const size = { storage: '32Mi' };
  const accessModes = ['ReadWriteOnce'];
  const container = {
    name: 'writer',
    image: 'busybox:test',
    command: ['sh', '-c', 'trap exit TERM; while sleep 0.5; do date > /data/now; sync /data/now; done'],
    volumeMounts: [
      { name: 'data', mountPath: '/data' },
      { name: 'data', mountPath: '/part', subPath: 'part' },
    ],
  };
  const template = {
    metadata: { labels: { app: name }, annotations: { 'kontiki.io/on-lease-loss': onLeaseLoss } },
    spec: { containers: [container], volumes: [{ name: 'data', persistentVolumeClaim: { claimName: name } }] },
  };
  const workload = { selector: { matchLabels: { app: name } }, template };

  return [
    [r.persistentVolumes, { capacity: size, accessModes, csi: { driver: `${driver}.example.com`, volumeHandle: name } }],
    [r.persistentVolumeClaims, { storageClassName: '', volumeName: name, accessModes, resources: { requests: size } }],
    kind === 'StatefulSet' ? [r.statefulSets, workload] : [r.deployments, { ...workload, strategy: { type: 'Recreate' } }],
  ];
}

export class OutsideWriters {
  readonly #lab = new Lab();
  readonly #disks = new Map(writers.map(({ name }) => [name, new SharedDisk(join(this.#lab.dir, `${name}.ext4`))]));
  readonly #servers: GrpcServer[] = [];
  /** The node that fails. */
  #node = '';
  /** A node that stays, by number. */
  #survivor = 0;

  async start(): Promise<void> {
    const lab = this.#lab;
    await lab.up();
    writeImageArchive(join(lab.dir, 'busybox.tar'), busyboxImage('busybox:test'));
    await lab.kontiki('dev', 'image', 'import', join(lab.dir, 'busybox.tar'));
    this.#survivor = await lab.leader();
    this.#node = `peer-${(this.#survivor % 3) + 1}`;

    for (const disk of this.#disks.values()) await disk.format();
    for (const [driver, { attachRequired, detachCutsOff }] of Object.entries(drivers)) {
      const name = `${driver}.example.com`;
      const metadata = { name, annotations: { 'kontiki.io/detach-fences': String(detachCutsOff) } };
      await this.#request((client) => client.create(r.csiDrivers, { metadata, spec: { attachRequired } }));
      for (const { name: node, dataDir } of lab.state.peers) {
        const kubelet = join(dataDir, 'agent', 'kubelet');
        this.#servers.push(...(await serveDiskDriver({ name, node, kubelet, disks: this.#disks, detachCutsOff })));
      }
    }

    await this.#gather(async () => {
      for (const writer of writers) {
        for (const [resource, spec] of objectsOf(writer)) {
          const metadata = { name: writer.name, ...(resource.namespaced && { namespace }) };
          await this.#request((client) => client.create(resource, { metadata, spec } as never));
        }
      }
    });
  }

  async stop(): Promise<void> {
    for (const server of this.#servers) await server.close();
    for (const disk of this.#disks.values()) disk.close();
    await this.#lab.down();
  }

  /** An outage that the waiting pods survive. With `seconds`, it ends then; with `isLong`, not before the opted-in pod has moved. */
  async outage(outage: Outage, { seconds, isLong }: { seconds: number; isLong: boolean }): Promise<void> {
    await this.#gather(() => this.#bringBack());
    const before = await this.#waitingPods();
    const cloud = this.#disks.get(moving.name)!;
    cloud.cutOffNodes.length = 0;

    const end = await this.#begin(outage);
    try {
      await sleep(seconds * 1_000);
      if (isLong) await this.#writes([moving], (node) => node !== this.#node);
      this.#assertOneWriter();

      const unfenced = waiting.filter(({ onLeaseLoss }) => !onLeaseLoss);
      if (outage !== 'pause') await this.#writes(unfenced, (node) => node === this.#node);
    } finally {
      await end();
    }

    await this.#writes(waiting, (node) => node === this.#node);
    this.#assertOneWriter();
    assert.equal(await this.#waitingPods(), before);
    // Nothing runs on a paused node, so only the detach can stop it.
    assert.equal(cloud.cutOffNodes, isLong && outage === 'pause' ? [this.#node] : [], 'the node has unmounted the disk itself');
  }

  /** The node shuts down cleanly, and all its writers move. It then boots. */
  async shutDown(): Promise<void> {
    const lab = this.#lab;
    // A daemon that is stopped asks systemd whether the host is shutting down.
    const programs = mkdtempSync(join(lab.dir, 'bin-'));
    writeFileSync(join(programs, 'systemctl'), '#!/bin/sh\necho stopping\n', { mode: 0o755 });
    await lab.dev('stop', this.#node);
    await lab.startPeer(this.#node, {}, ['env', `PATH=${programs}:${process.env.PATH}`, resolve('kontiki')]);
    await this.#gather(() => this.#bringBack());

    await lab.dev('stop', this.#node);
    await this.#writes(writers, (node) => node !== this.#node);
    this.#assertOneWriter();
    await lab.startPeer(this.#node);
  }

  /** The node is powered off and declared out of service, and all its writers move. It does not return. */
  async powerOff(): Promise<void> {
    await this.#gather(() => this.#bringBack());
    await this.#lab.dev('kill', this.#node);
    for (const pid of this.#otherProcesses()) trySignal(pid, 'SIGKILL');
    for (const disk of this.#disks.values()) await disk.cutOff(this.#node);

    await this.#lab.ok(['taint', 'node', this.#node, 'node.kubernetes.io/out-of-service:NoExecute'], { peer: this.#survivor });
    await this.#writes(writers, (node) => node !== this.#node);
    this.#assertOneWriter();
  }

  /** Stops the workloads, and checks their file systems. */
  async checkDisks(): Promise<void> {
    await this.#scaleDown(writers);
    for (const disk of this.#disks.values()) await disk.check();
  }

  #assertOneWriter(): void {
    assert.equal(
      [...this.#disks].flatMap(([name, { violations }]) => [...violations].map((violation) => `${name} was ${violation}`)),
      [],
    );
  }

  /** Returns what ends the outage. */
  async #begin(outage: Outage): Promise<() => Promise<void>> {
    const [lab, node] = [this.#lab, this.#node];
    if (outage === 'stop' || outage === 'kill') {
      await lab.dev(outage, node);
      return () => lab.startPeer(node);
    }
    if (outage === 'cut') {
      await lab.dev('cut', node.replace('peer-', ''));
      return () => lab.dev('heal');
    }

    await lab.dev('pause', node);
    const others = outage === 'pause' ? this.#otherProcesses() : [];
    for (const pid of others) trySignal(pid, 'SIGSTOP');
    return async () => {
      for (const pid of others) trySignal(pid, 'SIGCONT');
      await lab.dev('resume', node);
    };
  }

  /** The node's lease guard and containers, which `kontiki dev` leaves alone. */
  #otherProcesses(): number[] {
    const { state } = this.#lab;
    const guard = JSON.parse(readFileSync(join(peerOf(state, this.#node).dataDir, 'agent', 'lease-guard.json'), 'utf8'));
    const lists = globSync(`/sys/fs/cgroup/{,pids/}kontiki-${state.id}/${this.#node}/**/cgroup.procs`);
    const contained = lists.flatMap((list) => readFileSync(list, 'utf8').match(/\d+/g) ?? []).map(Number);
    assert.ok(contained.length >= writers.length);
    return [guard.pid, ...contained];
  }

  /** Lets `create` make pods while only the failing node takes any, and waits until all write there. */
  async #gather(create: () => Promise<void>): Promise<void> {
    const lab = this.#lab;
    const cordon = async (unschedulable: boolean) => {
      for (const { name } of lab.state.peers.filter(({ name }) => name !== this.#node))
        await this.#request((client) => client.patch(r.nodes, name, 'merge', { spec: { unschedulable } }));
    };

    await lab.eventually('the node is ready', async () => {
      const node = await this.#request((client) => client.get(r.nodes, this.#node));
      return (isReady(node) && !node.spec?.taints?.some(({ effect }) => effect === 'NoExecute')) || undefined;
    });
    await cordon(true);
    await create();
    await lab.eventually('all writers are ready on the node', async () => {
      const isThere = (pod: Pod) => pod.spec?.nodeName === this.#node && isReady(pod) && !pod.metadata.deletionTimestamp;
      return (await this.#pods()).filter(isThere).length === writers.length || undefined;
    });
    await this.#writes(writers, (node) => node === this.#node);
    await cordon(false);
  }

  /** Deleting a Deployment's pod would start its replacement at once, as in Kubernetes, and so mount the disk twice. */
  async #bringBack(): Promise<void> {
    const away = writers.filter(({ name }) => !this.#disks.get(name)!.mountedOn().includes(this.#node));
    await this.#scaleDown(away);
    for (const writer of away) await this.#scale(writer, 1);
  }

  async #scaleDown(wanted: readonly Writer[]): Promise<void> {
    for (const writer of wanted) await this.#scale(writer, 0);
    for (const { name } of wanted)
      await this.#lab.eventually(
        `${name} is unmounted`,
        async () => this.#disks.get(name)!.mountedOn().length === 0 || undefined,
      );
  }

  async #scale({ name, kind }: Writer, replicas: number): Promise<void> {
    const resource: r.Resource = kind === 'StatefulSet' ? r.statefulSets : r.deployments;
    await this.#request((client) => client.patch(resource, name, 'merge', { spec: { replicas } }, { namespace }));
  }

  /** Waits until each disk gets new writes from such a node. A mount alone causes fewer. */
  async #writes(wanted: readonly Writer[], isExpected: (node: string) => boolean): Promise<void> {
    const nodes = this.#lab.state.peers.map(({ name }) => name).filter(isExpected);
    const waits = wanted.map(({ name }) => {
      const count = () => nodes.reduce((sum, node) => sum + this.#disks.get(name)!.writesOf(node), 0);
      const enough = count() + 3;
      return this.#lab.eventually(`${name} writes on ${nodes}`, async () => count() >= enough || undefined);
    });
    await Promise.all(waits);
  }

  async #waitingPods(): Promise<string[]> {
    const found = (await this.#pods()).filter(({ metadata }) => metadata.labels?.app !== moving.name);
    return found.map(({ metadata }) => `${metadata.name} ${metadata.uid} ${metadata.deletionTimestamp ?? ''}`);
  }

  async #pods(): Promise<Pod[]> {
    return (await this.#request((client) => client.list(r.pods, { namespace }))).items;
  }

  #request<T>(request: (client: ReturnType<Lab['client']>) => Promise<T>): Promise<T> {
    return this.#lab.request(request, this.#survivor);
  }
}
