/**
 * A strict CSI driver: every call is idempotent, and out-of-order calls are rejected. Its volumes are real directories, really
 * attached and mounted; a raw block volume is a file in the directory. It can be made to hang, fail and restart.
 */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type CallName, controllerCapabilities, nodeCapabilities, type RequestOf } from '../../src/protocols/csi/calls.ts';
import { GrpcError, type GrpcErrorCode } from '../../src/protocols/grpc/grpc-error.ts';
import { dirFor, requiredCapabilities } from './csi-rules.ts';
import { Snapshots } from './csi-snapshots.ts';
import { type GrpcServer, serveGrpc } from './grpc-server.ts';

export interface CsiDriverOptions {
  name: string;
  nodeId: string;
  /** The local path of the kubelet's directory. */
  kubelet: string;
  /** Where its volumes are stored. Drivers on several nodes may share it, and `state`. */
  store: string;
  state?: BackendState;
  /** Default: all known capabilities. */
  controller?: number[];
  node?: number[];
  maxVolumes?: number;
  /** The free bytes that it reports. */
  capacity?: number;
  topology?: Record<string, string>;
  /** The StorageClass parameters that it accepts. Default: none. */
  parameters?: string[];
}

interface Volume {
  id: string;
  /** The directory below the store. */
  dir: string;
  bytes: number;
  parameters: string;
  /** The mutable parameters. */
  mutable: Record<string, string>;
  context: Record<string, string>;
  /** The IDs of the nodes that it is attached to. */
  attached: Set<string>;
  /** Paths on the nodes. */
  staged: Set<string>;
  /** Set while it is staged as a raw block volume. */
  device?: string;
  published: Set<string>;
  topology?: Record<string, string>;
}

/** The state of the storage backend. */
export class BackendState {
  readonly volumes = new Map<string, Volume>();
  readonly snapshots = new Snapshots();
}

export interface Call {
  name: string;
  request: Record<string, unknown>;
}

const refuse = (code: GrpcErrorCode, why: string): never => {
  throw new GrpcError(code, why);
};

export class CsiDriver {
  readonly calls: Call[] = [];
  readonly state: BackendState;
  /** Runs before each call, and may throw a GrpcError, or never resolve. */
  before: (call: Call) => Promise<void> | void = () => {};
  /** Like `before`, but runs after the work and before the response. */
  after: (call: Call) => Promise<void> | void = () => {};
  readonly #options: CsiDriverOptions;
  readonly #busy = new Set<string>();
  #servers: GrpcServer[] = [];

  constructor(options: CsiDriverOptions) {
    this.#options = options;
    this.state = options.state ?? new BackendState();
  }

  async start(): Promise<void> {
    const { kubelet, name, store } = this.#options;
    const dir = join(kubelet, 'plugins', name);
    for (const each of [dir, store, join(kubelet, 'plugins_registry')]) mkdirSync(each, { recursive: true });
    this.#servers = [await serveGrpc(join(dir, 'csi.sock'), (method, request) => this.answer(method, request))];
    this.#servers.push(
      await serveGrpc(join(kubelet, 'plugins_registry', `${name}-reg.sock`), async (method) => this.#register(method)),
    );
  }

  async stop(): Promise<void> {
    for (const server of this.#servers) await server.close();
    this.#servers = [];
  }

  /** The method names of the calls so far, without the service. */
  get log(): string[] {
    return this.calls.map(({ name }) => name.split('/')[1]!);
  }

  #register(method: CallName): object {
    const { name } = this.#options;
    if (method !== 'pluginregistration.Registration/GetInfo') return {};
    return { type: 'CSIPlugin', name, endpoint: `/var/lib/kubelet/plugins/${name}/csi.sock`, supportedVersions: ['1.0.0'] };
  }

  /** Tests also call this when they act as the controllers. */
  async answer(name: CallName, request: Record<string, unknown>): Promise<object> {
    const call = { name, request };
    this.calls.push(call);
    await this.before(call);
    const volume = String(request.volumeId ?? request.name ?? '');
    if (volume && this.#busy.has(volume)) refuse('Aborted', `an operation for ${volume} is under way`);
    if (volume) this.#busy.add(volume);
    try {
      const response = this.#do(name, request as never);
      await this.after(call);
      return response;
    } finally {
      this.#busy.delete(volume);
    }
  }

  #do(name: CallName, request: never): object {
    const {
      controller = Object.values(controllerCapabilities),
      node = Object.values(nodeCapabilities),
      ...options
    } = this.#options;
    const abilities = (types: readonly number[]) => ({ capabilities: types.map((type) => ({ rpc: { type } })) });
    const [service, ability] = requiredCapabilities[name] ?? [];
    if (ability && !(service === 'node' ? node : controller).includes(ability)) refuse('Unimplemented', `${name} is not offered`);
    switch (name) {
      case 'csi.v1.Identity/GetPluginInfo':
        return { name: options.name, vendorVersion: '1' };
      case 'csi.v1.Identity/GetPluginCapabilities':
        return { capabilities: [1, ...(options.topology ? [2] : [])].map((type) => ({ service: { type } })) };
      case 'csi.v1.Controller/ControllerGetCapabilities':
        return controller.length > 0 ? abilities(controller) : refuse('Unimplemented', 'unknown service csi.v1.Controller');
      case 'csi.v1.Node/NodeGetCapabilities':
        return abilities(node);
      case 'csi.v1.Node/NodeGetInfo':
        return {
          nodeId: options.nodeId,
          maxVolumesPerNode: options.maxVolumes ?? 0,
          ...(options.topology ? { accessibleTopology: { segments: options.topology } } : {}),
        };
      case 'csi.v1.Controller/CreateVolume':
        return this.#create(request);
      case 'csi.v1.Controller/GetCapacity':
        return { availableCapacity: options.capacity ?? 0 };
      case 'csi.v1.Controller/DeleteVolume':
        return this.#delete(request);
      case 'csi.v1.Controller/ControllerPublishVolume':
        return this.#attach(request);
      case 'csi.v1.Controller/ControllerUnpublishVolume':
        return this.#detach(request);
      case 'csi.v1.Controller/ControllerExpandVolume':
        return this.#expand(request);
      case 'csi.v1.Controller/ControllerModifyVolume':
        return this.#modify(request);
      case 'csi.v1.Controller/CreateSnapshot': {
        const requested: RequestOf<typeof name> = request;
        return this.state.snapshots.create(options.store, requested, this.state.volumes.get(requested.sourceVolumeId ?? ''));
      }
      case 'csi.v1.Controller/DeleteSnapshot':
        return this.state.snapshots.delete(options.store, request);
      case 'csi.v1.Controller/ListSnapshots':
        return this.state.snapshots.list(request);
      case 'csi.v1.Node/NodeStageVolume':
        return this.#stage(request);
      case 'csi.v1.Node/NodeUnstageVolume':
        return this.#unstage(request);
      case 'csi.v1.Node/NodePublishVolume':
        return this.#publish(request);
      case 'csi.v1.Node/NodeUnpublishVolume':
        return this.#unpublish(request);
      case 'csi.v1.Node/NodeGetVolumeStats':
        return this.#usage(request);
      case 'csi.v1.Node/NodeExpandVolume':
        return this.#expandOnNode(request);
      default:
        return refuse('Unimplemented', `unknown method ${name}`);
    }
  }

  #create({
    name,
    capacityRange,
    volumeCapabilities,
    parameters = {},
    mutableParameters = {},
    accessibilityRequirements,
    volumeContentSource,
  }: RequestOf<'csi.v1.Controller/CreateVolume'>) {
    if (!name || !volumeCapabilities?.length) return refuse('InvalidArgument', 'name and volume_capabilities are required');
    this.#checkMutable(mutableParameters);
    const bytes = capacityRange?.requiredBytes ?? 1 << 20;
    const text = JSON.stringify(parameters);
    const unknown = this.#options.parameters && Object.keys(parameters).find((key) => !this.#options.parameters!.includes(key));
    if (unknown) return refuse('InvalidArgument', `invalid parameter "${unknown}" in storage class`);
    const dir = dirFor(parameters);
    const id = `id-${name}`;
    let volume = this.state.volumes.get(id);
    if (volume && (volume.bytes !== bytes || volume.parameters !== text))
      refuse('AlreadyExists', `${name} is there, but differs`);
    if (!volume) {
      volume = {
        id,
        dir: dir ?? id,
        bytes,
        parameters: text,
        mutable: mutableParameters,
        context: { made: name, ...(dir ? { subDir: dir } : {}) },
        attached: new Set(),
        staged: new Set(),
        published: new Set(),
      };
      const { topology } = this.#options;
      const wanted = accessibilityRequirements?.requisite ?? [];
      if (topology) {
        const isHere = ({ segments = {} }: (typeof wanted)[number]) =>
          Object.entries(topology).every(([key, value]) => segments[key] === value);
        if (wanted.length > 0 && !wanted.some(isHere)) refuse('ResourceExhausted', 'there is no storage in this topology');
        volume.topology = topology;
      }
      mkdirSync(join(this.#options.store, volume.dir), { recursive: true });
      const { snapshotId } = volumeContentSource?.snapshot ?? {};
      if (snapshotId) this.state.snapshots.restore(this.#options.store, snapshotId, volume.dir, bytes);
      this.state.volumes.set(id, volume);
    }
    const accessibleTopology = volume.topology ? [{ segments: volume.topology }] : [];
    const contentSource = volumeContentSource ? { contentSource: volumeContentSource } : {};
    return {
      volume: { volumeId: id, capacityBytes: bytes, volumeContext: volume.context, accessibleTopology, ...contentSource },
    };
  }

  #delete({ volumeId }: RequestOf<'csi.v1.Controller/DeleteVolume'>) {
    if (!volumeId) return refuse('InvalidArgument', 'volume_id is required');
    const volume = this.state.volumes.get(volumeId);
    if (volume && volume.attached.size + volume.staged.size + volume.published.size > 0) {
      return refuse('FailedPrecondition', `${volumeId} is in use`);
    }
    if (volume) rmSync(join(this.#options.store, volume.dir), { recursive: true, force: true });
    this.state.volumes.delete(volumeId);
    return {};
  }

  #attach({ volumeId, nodeId, volumeCapability, readonly }: RequestOf<'csi.v1.Controller/ControllerPublishVolume'>) {
    const volume = this.#volume(volumeId);
    if (!nodeId || !volumeCapability) return refuse('InvalidArgument', 'node_id and volume_capability are required');
    const { controller = [controllerCapabilities.publishReadonly] } = this.#options;
    if (readonly && !controller.includes(controllerCapabilities.publishReadonly))
      return refuse('InvalidArgument', 'readonly must not be set for a driver without PUBLISH_READONLY');
    const others = [...volume.attached].filter((each) => each !== nodeId);
    if (others.length > 0 && !readonly && volumeCapability.accessMode?.mode !== 5) {
      return refuse('FailedPrecondition', `${volumeId} is attached to ${others.join()}`);
    }
    volume.attached.add(nodeId);
    return { publishContext: { device: `${volumeId}@${nodeId}` } };
  }

  #detach({ volumeId = '', nodeId = '' }: RequestOf<'csi.v1.Controller/ControllerUnpublishVolume'>) {
    const volume = this.state.volumes.get(volumeId);
    if (volume?.attached.has(nodeId) && volume.staged.size > 0) return refuse('FailedPrecondition', `${volumeId} is staged`);
    volume?.attached.delete(nodeId);
    return {};
  }

  #expand({ volumeId, capacityRange }: RequestOf<'csi.v1.Controller/ControllerExpandVolume'>) {
    const volume = this.#volume(volumeId);
    volume.bytes = Math.max(volume.bytes, capacityRange?.requiredBytes ?? 0);
    return { capacityBytes: volume.bytes, nodeExpansionRequired: this.#does(nodeCapabilities.expand) };
  }

  #modify({ volumeId, mutableParameters = {} }: RequestOf<'csi.v1.Controller/ControllerModifyVolume'>) {
    const volume = this.#volume(volumeId);
    if (Object.keys(mutableParameters).length === 0) return refuse('InvalidArgument', 'mutable_parameters are required');
    this.#checkMutable(mutableParameters);
    // Keys that are left out keep their values.
    volume.mutable = { ...volume.mutable, ...mutableParameters };
    return {};
  }

  /** The backend supports one mutable parameter. */
  #checkMutable(parameters: Record<string, string>): void {
    if (Object.keys(parameters).length === 0) return;
    const { controller } = this.#options;
    if (controller && !controller.includes(controllerCapabilities.modify)) refuse('InvalidArgument', 'nothing can be modified');
    for (const [key, value] of Object.entries(parameters)) {
      if (key !== 'iops' || !/^\d{1,4}$/.test(value)) refuse('InvalidArgument', `${key}=${value} is not supported`);
    }
  }

  #expandOnNode({ volumeId, volumePath, capacityRange }: RequestOf<'csi.v1.Node/NodeExpandVolume'>) {
    const volume = this.#volume(volumeId);
    if (!volume.published.has(this.#path(volumePath))) return refuse('NotFound', `${volumeId} is not published at ${volumePath}`);
    return { capacityBytes: capacityRange?.requiredBytes ?? volume.bytes };
  }

  #stage({
    volumeId,
    stagingTargetPath,
    publishContext,
    volumeCapability,
    volumeContext,
  }: RequestOf<'csi.v1.Node/NodeStageVolume'>) {
    const volume = this.#volume(volumeId);
    const path = this.#path(stagingTargetPath);
    if (!volumeCapability) return refuse('InvalidArgument', 'volume_capability is required');
    if (!existsSync(path)) return refuse('Internal', `${path} must exist`);
    this.#mustBeAttached(volume, publishContext);
    if (volumeContext?.made !== volume.context.made) return refuse('InvalidArgument', 'volume_context is another');
    const volumeDir = join(this.#options.store, volume.dir);
    if (volumeCapability.block) volume.device ??= attachDevice(join(volumeDir, 'disk'), volume.bytes);
    else if (!isMounted(path)) execFileSync('mount', ['--bind', volumeDir, path]);
    volume.staged.add(path);
    return {};
  }

  #unstage({ volumeId = '', stagingTargetPath }: RequestOf<'csi.v1.Node/NodeUnstageVolume'>) {
    const path = this.#path(stagingTargetPath);
    const volume = this.state.volumes.get(volumeId);
    if (volume && volume.published.size > 0) return refuse('FailedPrecondition', `${volumeId} is published`);
    if (isMounted(path)) execFileSync('umount', [path]);
    if (volume?.device) execFileSync('losetup', ['--detach', volume.device]);
    delete volume?.device;
    volume?.staged.delete(path);
    return {};
  }

  #publish(request: RequestOf<'csi.v1.Node/NodePublishVolume'>) {
    const { volumeId = '', stagingTargetPath, targetPath, volumeCapability, readonly, publishContext, volumeContext } = request;
    if (!volumeCapability) return refuse('InvalidArgument', 'volume_capability is required');
    const path = this.#path(targetPath);
    const isInline = volumeContext?.['csi.storage.k8s.io/ephemeral'] === 'true';
    if (isInline && !this.state.volumes.has(volumeId)) this.#create({ name: volumeId, volumeCapabilities: [volumeCapability] });
    const volume = isInline ? this.#volume(`id-${volumeId}`) : this.#volume(volumeId);
    const staged = !isInline && this.#does(nodeCapabilities.stage) ? this.#path(stagingTargetPath) : undefined;
    if (!isInline) this.#mustBeAttached(volume, publishContext);
    if (staged && !volume.staged.has(staged)) return refuse('FailedPrecondition', `${volumeId} is not staged at ${staged}`);
    if (!existsSync(dirname(path))) return refuse('Internal', `${dirname(path)} must exist`);
    if (volumeCapability.block) {
      if (!volume.device) return refuse('FailedPrecondition', `${volumeId} is not staged as a device`);
      if (!isMounted(path)) {
        writeFileSync(path, '');
        execFileSync('mount', ['--bind', volume.device, path]);
      }
    } else if (!isMounted(path)) {
      mkdirSync(path, { recursive: true });
      execFileSync('mount', ['--bind', staged ?? join(this.#options.store, volume.dir), path]);
      const group = volumeCapability.mount?.volumeMountGroup;
      if (group) execFileSync('chgrp', [group, path]);
      if (readonly) execFileSync('mount', ['-o', 'remount,bind,ro', path]);
    }
    volume.published.add(path);
    return {};
  }

  #unpublish({ volumeId = '', targetPath }: RequestOf<'csi.v1.Node/NodeUnpublishVolume'>) {
    const path = this.#path(targetPath);
    if (isMounted(path)) execFileSync('umount', [path]);
    // A non-empty directory stays, and is an error.
    if (existsSync(path)) execFileSync('find', [path, '-maxdepth', '0', '-delete']);
    this.state.volumes.get(volumeId)?.published.delete(path);
    const inline = this.state.volumes.get(`id-${volumeId}`);
    if (inline) {
      inline.published.delete(path);
      this.#delete({ volumeId: inline.id });
    }
    return {};
  }

  #usage({ volumeId, volumePath }: RequestOf<'csi.v1.Node/NodeGetVolumeStats'>) {
    const { bytes, published } = this.#volume(volumeId);
    if (!published.has(this.#path(volumePath))) return refuse('NotFound', `${volumeId} is not published at ${volumePath}`);
    return { usage: [{ unit: 1, total: bytes, used: 4_096, available: bytes - 4_096 }] };
  }

  #does(ability: number): boolean {
    return this.#options.node?.includes(ability) ?? true;
  }

  #mustBeAttached(volume: Volume, publishContext: Record<string, string> = {}): void {
    const { controller = [controllerCapabilities.publish], nodeId } = this.#options;
    if (!controller.includes(controllerCapabilities.publish)) return;
    if (!volume.attached.has(nodeId)) refuse('FailedPrecondition', `${volume.id} is not attached to ${nodeId}`);
    if (publishContext.device !== `${volume.id}@${nodeId}`) refuse('InvalidArgument', 'publish_context is another');
  }

  #volume(id = ''): Volume {
    if (!id) return refuse('InvalidArgument', 'volume_id is required');
    return this.state.volumes.get(id) ?? refuse('NotFound', `there is no volume ${id}`);
  }

  /** A containerized driver would see the kubelet's directory at this path. */
  #path(path = ''): string {
    const kubelet = '/var/lib/kubelet/';
    if (!path.startsWith(kubelet)) return refuse('InvalidArgument', `a path below ${kubelet} is required, not "${path}"`);
    return join(this.#options.kubelet, path.slice(kubelet.length));
  }
}

function attachDevice(file: string, bytes: number): string {
  writeFileSync(file, '', { flag: 'a' });
  truncateSync(file, bytes);
  return execFileSync('losetup', ['--find', '--show', file], { encoding: 'utf8' }).trim();
}

export function isMounted(path: string): boolean {
  return readFileSync('/proc/self/mountinfo', 'utf8').includes(` ${path} `);
}
