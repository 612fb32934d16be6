/** An in-memory cluster with a CSI driver on its nodes, for tests of the volume controllers. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { StorageClass } from '../../../src/machinery/kinds/kind-types.ts';
import type { Pod } from '../../../src/machinery/kinds/types.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { calls } from '../../../src/protocols/csi/calls.ts';
import type { Relay } from '../../../src/protocols/csi/relayed-calls.ts';
import { driverDirs } from '../../../src/protocols/csi/volumes.ts';
import { GrpcError } from '../../../src/protocols/grpc/grpc-error.ts';
import { decode, encode } from '../../../src/protocols/grpc/wire.ts';
import { BackendState, CsiDriver, type CsiDriverOptions } from '../../support/csi-driver.ts';
import { Cluster } from './cluster.ts';

export const namespace = 'default';
export const name = 'folders.example.com';

/** Two nodes with the same driver. */
export class Storage extends Cluster {
  readonly store!: string;
  readonly state!: BackendState;
  readonly drivers!: Map<string, CsiDriver>;
  /** The volumes that nodes have mounted. */
  readonly mounted!: Map<string, Set<string>>;

  constructor(scheduler: boolean) {
    const store = mkdtempSync(join(tmpdir(), 'kontiki-store-'));
    const driverState = new BackendState();
    const drivers = new Map<string, CsiDriver>();
    const mounted = new Map<string, Set<string>>();
    const callDriver: Relay = async ({ node, name: method, request }) => {
      const driver = drivers.get(node);
      if (!driver) throw new Error(`${node} is away`);
      try {
        const response = await driver.answer(method, decode(calls[method][0], Buffer.from(request)));
        return { answer: encode(calls[method][1], response as object).toString('base64') };
      } catch (error) {
        if (!(error instanceof GrpcError)) throw error;
        return { error: { code: error.code, description: String(error.fields.description) } };
      }
    };
    const driverVolumesOn = async (node: string) => {
      if (this.silent.has(node)) throw new Error(`${node} does not answer`);
      return [...(mounted.get(node) ?? [])].map((handle) => ({ driver: name, handle, begun: true }));
    };
    super({ scheduler, drivers: { callDriver, driverVolumesOn } });
    Object.assign(this, { store, state: driverState, drivers, mounted });
  }

  /** `max`: the node's volume limit; if set, its volumes are also reachable only from this node. */
  async addDriver(
    node: string,
    max?: number,
    capacity?: number,
    controller?: number[],
    more: Partial<CsiDriverOptions> = {},
  ): Promise<void> {
    const topology = max === undefined ? undefined : { 'example.com/host': node };
    await this.addNode(node, ({ metadata }) => Object.assign(metadata.labels!, topology));
    const options = {
      name,
      nodeId: `id-${node}`,
      kubelet: '/none',
      store: this.store,
      state: this.state,
      ...(capacity ? { capacity } : {}),
      ...(controller ? { controller } : {}),
      ...more,
    };
    this.drivers.set(node, new CsiDriver({ ...options, ...(topology ? { topology } : {}) }));
    const allocatable = max === undefined ? {} : { allocatable: { count: max } };
    const spec = { drivers: [{ name, nodeID: `id-${node}`, topologyKeys: Object.keys(topology ?? {}), ...allocatable }] };
    const annotations = { [driverDirs]: JSON.stringify({ [name]: 'folders' }) };
    await this.client.create(r.csiNodes, { metadata: { name: node, annotations }, spec });
  }

  async storageClass(more: Partial<StorageClass> = {}): Promise<void> {
    const given = {
      provisioner: name,
      reclaimPolicy: 'Delete',
      volumeBindingMode: 'Immediate',
      allowVolumeExpansion: true,
      ...more,
    };
    await this.client.create(r.storageClasses, { metadata: { name: 'folders' }, ...given });
  }

  async claim(claim: string, storage = '1Gi', more: object = {}): Promise<void> {
    const resources = { requests: { storage } };
    const spec = { accessModes: ['ReadWriteOnce'], resources, storageClassName: 'folders', ...more };
    await this.client.create(r.persistentVolumeClaims, { metadata: { name: claim }, spec }, { namespace });
  }

  found(claim: string) {
    return this.client.find(r.persistentVolumeClaims, claim, namespace);
  }

  pod(pod: string, claimName: string, nodeName?: string): Promise<Pod> {
    const volumes = [{ name: 'data', persistentVolumeClaim: { claimName } }];
    const spec = { volumes, containers: [{ name: 'c', image: 'i' }], ...(nodeName ? { nodeName } : {}) };
    return this.client.create(r.pods, { metadata: { name: pod }, spec }, { namespace });
  }

  /** `VOLUME@NODE` of each established attachment. */
  attached(): string[] {
    return [...this.state.volumes.values()].flatMap(({ id, attached }) => [...attached].map((node) => `${id}@${node}`));
  }

  attachments() {
    return this.client.all(r.volumeAttachments).filter(({ spec }) => spec?.attacher === name);
  }

  log(method: string): number {
    return [...this.drivers.values()].flatMap(({ log }) => log).filter((each) => each === method).length;
  }

  until(wanted: () => unknown, what: string): Promise<void> {
    return this.clock.until(() => Boolean(wanted()), what);
  }
}

export async function withStorage(run: (storage: Storage) => Promise<void>, scheduler = false): Promise<void> {
  const storage = await new Storage(scheduler).start();
  try {
    await run(storage);
  } finally {
    await storage.stop();
    rmSync(storage.store, { recursive: true });
  }
}
