/** Two replication processes whose volumes are created and mounted by the agent's code. They share this host's CPUs and disk. */
import { randomBytes } from 'node:crypto';
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Executor } from '../../src/host/executor.ts';
import { BlankFileSystems } from '../../src/storage/local/blank-file-systems.ts';
import { ThinProvisioner } from '../../src/storage/local/thin-provisioner.ts';
import { MirrorNodes } from '../../test/support/mirror-nodes.ts';
import { untilWith } from '../../test/support/until.ts';
import { run } from '../volumes/run.ts';
import { replicationCommand, thisCheckout } from './volumes.ts';

export const mebibyte = 2 ** 20;
const volumeBytes = 100 * 2 ** 30;

/** Returns the seconds that it has waited. */
export async function waitFor(isDone: () => boolean): Promise<number> {
  const sinceMs = performance.now();
  await untilWith({ timeoutMs: 20 * 60_000 })(isDone);
  return (performance.now() - sinceMs) / 1_000;
}

/** Writes a file through the page cache, and syncs it once. */
export async function writeData(path: string, mebibytes: number): Promise<void> {
  const data = randomBytes(mebibyte);
  await using file = await open(path, 'w');
  for (let left = mebibytes; left > 0; left--) await file.appendFile(data);
  await file.sync();
}

export class NodePair implements AsyncDisposable {
  readonly dir = mkdtempSync(join(tmpdir(), 'kontiki-resync-'));
  readonly nodes = new MirrorNodes(this.dir, '', 'a');
  readonly #executor: Executor;

  constructor(executor: Executor) {
    this.#executor = executor;
    // PostgreSQL does not run as root.
    chmodSync(this.dir, 0o755);
    for (const node of ['a', 'b']) mkdirSync(this.replicaPath(node), { recursive: true });
  }

  replicaPath(node: string, file = ''): string {
    return join(this.dir, node, 'copies', file);
  }

  async start(...nodes: string[]): Promise<void> {
    for (const node of nodes) await this.nodes.start(node, replicationCommand(thisCheckout));
  }

  /** Creates a volume with one replica on node a, and returns its mount point. */
  async create(file: string, spareMebibytes: number): Promise<string> {
    const blanks = new BlankFileSystems({ dir: join(this.dir, 'blanks'), executor: this.#executor });
    await blanks.copyTo(this.replicaPath('a', file), volumeBytes);
    await this.nodes.call('a', 'adopt', { file, line: 1 });
    return this.mount('a', file, spareMebibytes);
  }

  async mount(node: string, file: string, spareMebibytes: number): Promise<string> {
    const mountPoint = join(this.dir, node, 'pods', file);
    mkdirSync(mountPoint, { recursive: true });
    // A mount allocates a quarter of the free space.
    const free = async () => 4 * spareMebibytes * mebibyte;
    const space = new ThinProvisioner({
      dir: join(this.dir, node, 'volumes'),
      executor: this.#executor,
      keepFree: () => 0,
      free,
    });
    await space.mount(await this.nodes.serve(node, file), volumeBytes, mountPoint, []);
    return mountPoint;
  }

  isInSync(file: string): boolean {
    return this.nodes.copiesOf(file).current.length === 2;
  }

  /** Builds the replicas on node b from nothing, and returns the seconds that it took. */
  async rebuild(...files: string[]): Promise<number> {
    for (const file of files) {
      await this.nodes.call('a', 'follow', { file, copies: this.nodes.change({ type: 'drop', node: 'b' }, file) });
      await this.nodes.call('b', 'forget', file);
      await run('rm', ['-f', this.replicaPath('b', file)]);
    }
    for (const file of files) this.nodes.change({ type: 'place', node: 'b', at: new Date().toISOString() }, file);
    return waitFor(() => files.every((file) => this.isInSync(file)));
  }

  async powerOff(node: string): Promise<void> {
    await this.nodes.kill(node);
    this.nodes.nodes.delete(node);

    const mountPoints = readFileSync('/proc/self/mounts', 'utf8')
      .split('\n')
      .map((line) => line.split(' ')[1] ?? '');
    for (const path of mountPoints.reverse()) if (path.startsWith(`${this.dir}/${node}/`)) await run('umount', ['--lazy', path]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const node of ['a', 'b']) await this.powerOff(node);
    rmSync(this.dir, { recursive: true });
  }
}
