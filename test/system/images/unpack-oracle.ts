/** Has a private containerd and an image store unpack the same image, and compares the mounted trees. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { gzipSync, zstdCompressSync } from 'node:zlib';
import type { Executor } from '../../../src/host/executor.ts';
import { createExecutor } from '../../../src/host/linux/executor/executor.ts';
import { createImageStore } from '../../../src/images/image-store.ts';
import type { ImageStore } from '../../../src/images/types.ts';
import { errorMessage } from '../../../src/lib/errors.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import { untilWith } from '../../support/until.ts';
import { differences, type Layers } from './generated-layers.ts';
import { entry, image, layer, ociFiles, pack } from './image-fixtures.ts';

/** Facts by path. */
type Tree = Record<string, Record<string, string>>;

const run = promisify(execFile);
const never = new AbortController().signal;
const compressions = [gzipSync, zstdCompressSync, (tar: Buffer) => tar];

export class UnpackOracle {
  readonly #dir = mkdtempSync(join(tmpdir(), 'kontiki-oracle-'));
  #containerd!: ChildProcess;
  #executor!: Executor;
  #store!: ImageStore;
  #images = 0;

  async start(): Promise<void> {
    const dir = this.#dir;
    // Each import flushes its file system, which must not be that of other tests.
    await run('mkfs.ext4', ['-q', '-O', '^has_journal', join(dir, 'disk'), '8G']);
    await run('mount', ['-o', 'loop,nobarrier', join(dir, 'disk'), dir]);

    const disabled = ['grpc.v1.cri', 'internal.v1.opt', 'snapshotter.v1.aufs'].map((name) => `io.containerd.${name}`);
    writeFileSync(join(dir, 'containerd.toml'), `version = 2\ndisabled_plugins = ${JSON.stringify(disabled)}\n`);
    const flags = [`--config=${dir}/containerd.toml`, `--root=${dir}/root`, `--state=${dir}/state`, `--address=${dir}/socket`];
    this.#containerd = spawn('setpriv', ['--pdeathsig=KILL', 'containerd', ...flags], { stdio: 'ignore' });

    const logger = silentLogger;
    this.#executor = await createExecutor({ logger });
    this.#store = await createImageStore({
      dataDir: dir,
      executor: this.#executor,
      insecureRegistries: [],
      logger,
      clock: systemClock,
    });
    await untilWith({ ignoresErrors: true })(() => this.#ctr('version'));
  }

  async close(): Promise<void> {
    if (this.#containerd.kill('SIGKILL')) await once(this.#containerd, 'exit');
    await this.#executor.close();
    await run('umount', [this.#dir]);
    await run('rm', ['-rf', '--one-file-system', this.#dir]);
  }

  /** Returns the differences, or undefined if containerd refuses the image. `variant` chooses each layer's compression. */
  async compare(layers: Layers, variant: number): Promise<string[] | undefined> {
    const id = `image-${this.#images++}`;
    const name = `oracle.test/${id}:1`;
    const tars = layers.map((entries) => layer(...entries.map(({ content, ...header }) => entry(header.path, content, header))));
    const compress = (tar: Buffer) => compressions[(variant + tars.indexOf(tar)) % compressions.length]!(tar);
    const built = image(tars, { Cmd: [id] }, { architecture: process.arch === 'x64' ? 'amd64' : process.arch });
    const archive = pack(join(this.#dir, `${id}.tar`), ociFiles(built, name, compress).files);

    const theirs = join(this.#dir, id);
    mkdirSync(theirs);
    await this.#ctr('images', 'import', '--no-unpack', archive);
    try {
      await this.#ctr('images', 'mount', '--rw', '--snapshotter=overlayfs', name, theirs);
    } catch (error) {
      if (errorMessage(error).includes('failed to extract layer')) return undefined;
      throw error;
    }

    try {
      const [imported] = await this.#store.importArchive(archive, never);
      const ours = (await this.#store.mountRoot(id, imported!))!;
      const { stdout } = await run('/usr/bin/python3', [join(import.meta.dirname, 'describe-trees.py'), theirs, ours]);
      return differencesOf(...(JSON.parse(stdout) as [Tree, Tree]));
    } catch (error) {
      return [`only containerd accepts it: ${errorMessage(error)}`];
    } finally {
      await run('umount', [theirs]);
      await this.#store.removeRoot(id);
    }
  }

  #ctr(...words: string[]): Promise<unknown> {
    return run('ctr', [`--address=${this.#dir}/socket`, ...words]);
  }
}

function differencesOf(theirs: Tree, ours: Tree): string[] {
  return Object.keys({ ...theirs, ...ours }).flatMap((path) => {
    const [expected = {}, actual = {}] = [theirs[path], ours[path]];
    if (!ours[path] && differences.isListedWhiteout(expected.mode)) return [];

    const facts = theirs[path] && ours[path] ? Object.keys({ ...expected, ...actual }) : ['mode'];

    const differs = (fact: string) => {
      if (differences.droppedAttributes.test(fact)) return fact in actual;
      if (fact === 'mtime' && differences.isUnpackTime(Number(expected.mtime))) return false;
      return expected[fact] !== actual[fact];
    };
    return facts
      .filter(differs)
      .map((fact) => `${JSON.stringify(path)} ${fact}: containerd ${expected[fact]}, Kontiki ${actual[fact]}`);
  });
}

/** One line for each entry. */
export function layersText(layers: Layers): string {
  const lines = layers.flatMap((entries, at) => [
    `layer ${at}`,
    ...entries.map(({ path, content, mode, attributes = new Map<string, Buffer>(), ...rest }) => {
      const values = Object.fromEntries([...attributes].map(([name, value]) => [name, value.toString('hex')]));
      return `  ${JSON.stringify(path)} ${JSON.stringify({ ...rest, mode: mode?.toString(8), bytes: content?.length, ...values })}`;
    }),
  ]);
  return lines.join('\n');
}
