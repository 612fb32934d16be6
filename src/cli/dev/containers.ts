/** The local cluster for non-root users of Docker or Podman: each peer is a container of Kontiki's image. */

import { spawnSync } from 'node:child_process';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { readIfExists } from '../../host/linux/durable-file.ts';
import { poll } from '../../lib/async/poll.ts';
import { systemClock } from '../../lib/time/clock.ts';
import { refuseExisting } from '../../local-cluster/state/ownership.ts';
import { isReady } from '../../machinery/objects/conditions.ts';
import * as r from '../../machinery/resources/resources.ts';
import { withApi } from '../client/api-access.ts';
import { CliError, commandFailed } from '../terminal/errors.ts';

const image = 'kontiki';
/** Part of the network and container names, and the containers' label. */
const own = 'kontiki-dev';
const engines = ['docker', 'podman'];
const readyMs = 120_000;
const pollMs = 200;
const outputMax = 1 << 30;

function runCommand(program: string, ...words: string[]) {
  const { status: code, stdout, stderr } = spawnSync(program, words, { encoding: 'utf8', maxBuffer: outputMax });
  return { code, stdout: stdout ?? '', stderr: stderr ?? '' };
}

/** Docker or Podman, whichever responds. */
export function containerEngine(): string {
  const engine = engines.find((name) => runCommand(name, 'info').code === 0);
  if (!engine) throw commandFailed('neither Docker nor Podman is available: check docker info');
  return engine;
}

/** The file that records which container engine created a directory's cluster. */
const noteIn = (dir: string) => join(resolve(dir), 'containers');

export class ContainerCluster {
  readonly #engine: string;
  readonly #dir: string;

  constructor(engine: string, dir: string) {
    this.#engine = engine;
    this.#dir = resolve(dir);
  }

  /** Undefined when the directory has no such cluster. */
  static in(dir: string): ContainerCluster | undefined {
    const engine = readIfExists(noteIn(dir));
    return engine === undefined ? undefined : new ContainerCluster(engine, dir);
  }

  get #kubeconfig(): string {
    return join(this.#dir, 'kubeconfig');
  }

  /** Resolves with the kubeconfig's path when all nodes are ready. */
  async up(count: number): Promise<string> {
    if (runCommand(this.#engine, 'image', 'inspect', image).code !== 0)
      throw commandFailed(`image "${image}" not found; load it with: ${this.#engine} load --input kontiki-image.tar`);
    const there = this.peers();
    if (there.length > 0)
      throw new CliError('LabExists', `containers already exist: ${there.join(', ')}; remove them with: kontiki dev down`);
    if (!ContainerCluster.in(this.#dir)) refuseExisting(this.#dir, ['kubeconfig']);
    try {
      mkdirSync(this.#dir, { recursive: true });
      writeFileSync(noteIn(this.#dir), this.#engine);
      return await this.#make(count);
    } catch (error) {
      this.down();
      throw error;
    }
  }

  async #make(count: number): Promise<string> {
    this.#run('network', 'create', own);
    const start = (number: number, ...words: string[]) => {
      const name = `${own}-${number}`;
      const runOptions = ['--name', name, '--hostname', `peer-${number}`, '--label', own, '--network', own, '--privileged'];
      this.#run('run', '--detach', ...runOptions, ...words);
      return name;
    };
    const first = start(
      1,
      ...['6443', '8080:80', '8443:443'].flatMap((port) => ['--publish', `127.0.0.1:${port.includes(':') ? port : `:${port}`}`]),
      image,
    );
    // "127.0.0.1:49153"
    const server = `https://${this.#run('port', first, '6443').split('\n')[0]}`;
    const kubeconfig = this.#kubeconfig;
    const text = await this.#runWithRetry('exec', first, 'kontiki', 'kubeconfig', '--server', server);
    writeFileSync(kubeconfig, text, { mode: 0o600 });
    if (count > 1) {
      const token = this.#run('exec', first, 'kontiki', 'token', 'create', '--nodes', String(count - 1)).trim();
      const address = `${this.#run('exec', first, 'hostname', '-i').trim().split(' ')[0]}:7420`;
      // The engine inherits it. Every local user could read an argument.
      process.env.KONTIKI_TOKEN = token;
      for (let number = 2; number <= count; number++) start(number, '--env', 'KONTIKI_TOKEN', image, '--join', address);
    }
    await untilReady(kubeconfig, count);
    return kubeconfig;
  }

  peers(): string[] {
    return this.#run('ps', '--all', '--filter', `label=${own}`, '--format', '{{.Names}}').split('\n').filter(Boolean).sort();
  }

  down(): void {
    const peers = this.peers();
    if (peers.length > 0) this.#run('rm', '--force', '--volumes', ...peers);
    runCommand(this.#engine, 'network', 'rm', own);
    // No other file in the directory belongs to the cluster.
    for (const file of [this.#kubeconfig, noteIn(this.#dir)]) rmSync(file, { force: true });
  }

  /** Loads an image archive from this host into each peer. `name` defaults to the names in the archive. */
  load(file: string, name?: string): string[] {
    const peers = this.peers();
    for (const peer of peers) {
      this.#run('cp', file, `${peer}:/tmp/image.tar`);
      const named = name === undefined ? [] : ['--name', name];
      this.#run('exec', peer, 'kontiki', 'image', 'import', '/tmp/image.tar', ...named);
      this.#run('exec', peer, 'rm', '/tmp/image.tar');
    }
    return peers;
  }

  #run(...words: string[]): string {
    const { code, stdout, stderr } = runCommand(this.#engine, ...words);
    if (code !== 0) throw commandFailed(`${this.#engine} ${words[0]}: ${stderr.trim()}`);
    return stdout;
  }

  /** Retries while the container's daemon starts. */
  async #runWithRetry(...words: string[]): Promise<string> {
    let failure = '';
    const success = await poll({ clock: systemClock, intervalMs: pollMs, timeoutMs: readyMs }, () => {
      const result = runCommand(this.#engine, ...words);
      failure = result.stderr;
      return result.code === 0 && result;
    });

    if (!success) throw new CliError('NotReady', failure.trim());
    return success.stdout;
  }
}

async function untilReady(kubeconfig: string, count: number): Promise<void> {
  await withApi({ kubeconfig }, async ({ client }) => {
    let ready = 0;
    await poll({ clock: systemClock, intervalMs: pollMs, timeoutMs: readyMs }, async () => {
      const { items } = await client.list(r.nodes);
      ready = items.filter(isReady).length;
      return ready >= count;
    });

    if (ready < count) throw new CliError('NotReady', `only ${ready} of ${count} nodes are ready`);
  });
}
