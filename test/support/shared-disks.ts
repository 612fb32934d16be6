/** Disks that every node reaches, as over iSCSI, and their CSI drivers. Each disk records who has it mounted and who writes. */
import { execFile } from 'node:child_process';
import { linkSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { tolerating } from '../../src/lib/errors.ts';
import { type GrpcServer, serveGrpc } from './grpc-server.ts';

const run = promisify(execFile);
const sampleMs = 100;
const readSys = (path: string) => tolerating(['ENOENT', 'ENODEV', 'ENXIO'], () => readFileSync(path, 'utf8').trim());
const isMounted = (path: string) => readFileSync('/proc/self/mountinfo', 'utf8').includes(` ${path} `);

/** Moves a loop device's offset beyond the end of its file, so that all its I/O fails. */
const cutOffProgram = `open(my $loop, '<', $ARGV[0]) or die $!; my $status = "\\0" x 232;
  ioctl($loop, 0x4C05, $status) or die $!; substr($status, 24, 8) = pack('Q', 1 << 40); ioctl($loop, 0x4C04, $status) or die $!`;

/** An ext4 image. Each node uses a loop device of its own, and so its own page cache, through a hard link with its name. */
export class SharedDisk {
  /** What must never happen to the disk. */
  readonly violations = new Set<string>();
  /** The nodes that `cutOff` has taken it from while they had it mounted. */
  readonly cutOffNodes: string[] = [];
  readonly #file: string;
  /** The last count of each device's writes. */
  readonly #counts = new Map<string, number>();
  readonly #writes = new Map<string, number>();
  /** The nodes that have written since more than one has it mounted. */
  readonly #rivals = new Set<string>();
  readonly #sampler = setInterval(() => this.#sample(), sampleMs).unref();

  constructor(file: string) {
    this.#file = file;
  }

  async format(): Promise<void> {
    await run('mkfs.ext4', ['-q', this.#file, '32M']);
  }

  /** The nodes whose kernel has the file system, in any mount namespace, and can reach the disk. */
  mountedOn(): string[] {
    return this.#devices().map(({ node }) => node);
  }

  /** A count that grows while the node writes. */
  writesOf(node: string): number {
    return this.#writes.get(node) ?? 0;
  }

  async mount(node: string, path: string): Promise<void> {
    if (isMounted(path)) return;

    tolerating(['EEXIST'], () => linkSync(this.#file, `${this.#file}@${node}`));
    const device = (await run('losetup', ['--find', '--show', `${this.#file}@${node}`])).stdout.trim();
    // The device then goes with its last mount.
    await run('mount', [device, path]).finally(() => run('losetup', ['--detach', device]));
    this.#sample();
  }

  async cutOff(node: string): Promise<void> {
    for (const { device } of this.#devices().filter((one) => one.node === node)) {
      await run('perl', ['-e', cutOffProgram, `/dev/${device}`]);
      this.cutOffNodes.push(node);
    }
  }

  /** Rejects if the file system has errors. Nothing may have it mounted. */
  async check(): Promise<void> {
    await run('e2fsck', ['-fn', this.#file]);
  }

  close(): void {
    clearInterval(this.#sampler);
  }

  #devices(): { device: string; node: string }[] {
    return readdirSync('/sys/fs/ext4').flatMap((device) => {
      const [file, node = ''] = readSys(`/sys/block/${device}/loop/backing_file`)?.split('@') ?? [];
      return file === this.#file && readSys(`/sys/block/${device}/size`) !== '0' ? { device, node } : [];
    });
  }

  #sample(): void {
    const devices = this.#devices();
    if (devices.length < 2) this.#rivals.clear();
    else this.violations.add(`mounted on ${devices.map(({ node }) => node).sort()}`);

    for (const { device, node } of devices) {
      const count = Number(readSys(`/sys/block/${device}/stat`)?.split(/\s+/)[4] ?? 0);
      const hasWritten = count > (this.#counts.get(device) ?? count);
      this.#counts.set(device, count);
      if (hasWritten) this.#writes.set(node, this.writesOf(node) + 1);
      if (hasWritten && devices.length > 1) this.#rivals.add(node);
    }
    if (this.#rivals.size > 1) this.violations.add(`written by ${[...this.#rivals].sort()}`);
  }
}

export interface DiskDriverOptions {
  name: string;
  node: string;
  /** The node's kubelet directory on the host. */
  kubelet: string;
  /** By volume handle. */
  disks: ReadonlyMap<string, SharedDisk>;
  /** Otherwise a detach leaves the node its access, as with most iSCSI targets. */
  detachCutsOff: boolean;
}

type DiskRequest = Record<'volumeId' | 'nodeId' | 'stagingTargetPath' | 'targetPath', string>;

/** Serves a driver on one node, and registers it there. */
export async function serveDiskDriver({ name, node, kubelet, disks, detachCutsOff }: DiskDriverOptions): Promise<GrpcServer[]> {
  const onHost = (path: string) => path.replace('/var/lib/kubelet', kubelet);
  const unmount = (path: string) => isMounted(onHost(path)) && run('umount', [onHost(path)]);
  const endpoint = `/var/lib/kubelet/plugins/${name}/csi.sock`;
  const [controllerService, publishUnpublish, stageUnstage] = [1, 2, 1];

  const responses: Record<string, object> = {
    GetInfo: { type: 'CSIPlugin', name, endpoint, supportedVersions: ['1.0.0'] },
    GetPluginCapabilities: { capabilities: [{ service: { type: controllerService } }] },
    ControllerGetCapabilities: { capabilities: [{ rpc: { type: publishUnpublish } }] },
    NodeGetCapabilities: { capabilities: [{ rpc: { type: stageUnstage } }] },
    NodeGetInfo: { nodeId: node },
  };
  const actions: Record<string, (request: DiskRequest) => unknown> = {
    ControllerUnpublishVolume: ({ volumeId, nodeId }) => detachCutsOff && disks.get(volumeId)!.cutOff(nodeId),
    NodeStageVolume: ({ volumeId, stagingTargetPath }) => disks.get(volumeId)!.mount(node, onHost(stagingTargetPath)),
    NodeUnstageVolume: ({ stagingTargetPath }) => unmount(stagingTargetPath),
    NodePublishVolume({ stagingTargetPath, targetPath }) {
      mkdirSync(onHost(targetPath), { recursive: true });
      return isMounted(onHost(targetPath)) || run('mount', ['--bind', onHost(stagingTargetPath), onHost(targetPath)]);
    },
    NodeUnpublishVolume: ({ targetPath }) => unmount(targetPath),
  };

  const servers: GrpcServer[] = [];
  for (const socket of [onHost(endpoint), join(kubelet, 'plugins_registry', `${name}.sock`)]) {
    mkdirSync(dirname(socket), { recursive: true });
    const server = await serveGrpc(socket, async (call, request) => {
      const method = call.split('/')[1] ?? '';
      await actions[method]?.(request as DiskRequest);
      return responses[method] ?? {};
    });
    servers.push(server);
  }
  return servers;
}
