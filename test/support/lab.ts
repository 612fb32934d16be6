/** A local cluster for tests, driven as a user would: with `kontiki dev` and stock kubectl. */

import { spawn, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { callDaemon } from '../../src/cli/client/control-client.ts';
import { type PeerRow, peerRows } from '../../src/cli/dev/dev-commands.ts';
import { kontikiProgram } from '../../src/cli/program.ts';
import { failureText } from '../../src/cli/terminal/failure-text.ts';
import { type NodeConfig, pathsOf } from '../../src/config/config.ts';
import { labClient } from '../../src/local-cluster/api.ts';
import { type Joining, onPeer, startPeer, statusWhenReady } from '../../src/local-cluster/peers.ts';
import { isAlive, type LabState, labId, peerOf, readLab } from '../../src/local-cluster/state/state.ts';
import { configMaps } from '../../src/machinery/resources/resources.ts';
import { isReason } from '../../src/machinery/values/status.ts';
import type { MemberView } from '../../src/rpc/messages/membership.ts';
import { withoutPrograms } from './kubectl.ts';
import { kubectlFile } from './kubectl-versions.ts';
import { removedOnInterrupt } from './lab-interrupt.ts';
import { type LogLine, readLog, requireRemovalReport } from './log-lines.ts';
import { untilWith } from './until.ts';

export interface Outcome {
  code: number;
  stdout: string;
  stderr: string;
}

/** Generous, so that working code never reaches it, however busy the host is. */
const timeoutMs = 240_000;

/** Runs to the end, or is killed after `timeoutMs` (its exit code is then -1). */
export function execute(
  command: string,
  args: string[],
  options: { input?: string; env?: NodeJS.ProcessEnv; timeoutMs?: number } = {},
): Promise<Outcome> {
  return new Promise((resolve, reject) => {
    const child = spawn(command, args, { env: { ...process.env, ...options.env }, stdio: ['pipe', 'pipe', 'pipe'] });
    let [stdout, stderr] = ['', ''];
    // A character may be split across two chunks.
    child.stdout.setEncoding('utf8').on('data', (chunk: string) => {
      stdout += chunk;
    });
    child.stderr.setEncoding('utf8').on('data', (chunk: string) => {
      stderr += chunk;
    });
    const timer = setTimeout(() => {
      child.kill('SIGKILL');
      // Its children may live on, and keep these open.
      child.stdout.destroy();
      child.stderr.destroy();
    }, options.timeoutMs ?? timeoutMs);
    child.on('error', reject);
    child.on('close', (code) => {
      clearTimeout(timer);
      resolve({ code: code ?? -1, stdout, stderr });
    });
    child.stdin.on('error', () => undefined); // It may exit without reading.
    child.stdin.end(options.input ?? '');
  });
}

export class Lab {
  readonly dir = removedOnInterrupt(mkdtempSync(join(tmpdir(), 'ktk-')));
  /** Where pods leave notes for the test. A writable hostPath outside /dev would keep them from failing over. Create it first. */
  readonly notesDir = join('/dev/shm', basename(this.dir));
  /** With this environment `kontiki` can change the cluster from a worker, too. */
  readonly asAdministrator = { KUBECONFIG: join(this.dir, 'kubeconfig') };

  /**
   * `config` applies to all nodes; with `diskMiB` each has a disk that can be filled. Prints its own errors, since the test
   * runner is silent about a failing hook.
   */
  async up(peers = 3, config: { agent?: Partial<NodeConfig['agent']> } = {}, diskMiB?: number): Promise<void> {
    const file = join(this.dir, 'config.yaml');
    writeFileSync(file, JSON.stringify(config));
    try {
      // Tests must not take each other's ports.
      const disk = diskMiB === undefined ? [] : ['--disk', String(diskMiB)];
      await this.kontiki('dev', 'up', '--no-ports', '--nodes', String(peers), '--config', file, ...disk);
    } catch (error) {
      console.error(error);
      throw error;
    }
  }

  async down(): Promise<void> {
    await this.kontiki('dev', 'down');
    for (const dir of [this.dir, this.notesDir]) rmSync(dir, { recursive: true, force: true });
  }

  /** Takes the cluster down; fails if anything of it remains on the host. Killed processes may take a moment to exit. */
  async vanish(): Promise<void> {
    const { stderr } = await this.#succeed(['dev', 'down']);
    requireRemovalReport(stderr, this.dir);
    for (const dir of [this.dir, this.notesDir]) rmSync(dir, { recursive: true, force: true });
    await this.eventually('nothing left of the cluster', async () => {
      const left = remains({ id: labId(this.dir), dir: this.dir });
      if (left.length > 0) throw new Error(left.join('; '));
      return true;
    });
  }

  get state(): LabState {
    return readLab(this.dir);
  }

  /** A client of this peer's own API, or of any. */
  client(peer?: number) {
    const { state } = this;
    return labClient(peer === undefined ? state : { ...state, port: peerOf(state, String(peer)).localPort });
  }

  /** Calls the API as an administrator without starting kubectl, for tests that do not check kubectl's output. */
  async request<T>(request: (client: ReturnType<typeof labClient>) => Promise<T>, peer?: number): Promise<T> {
    const client = this.client(peer);
    try {
      return await request(client);
    } finally {
      client.close();
    }
  }

  /** `./kontiki … --dir`. Throws on a non-zero exit. */
  async kontiki(...args: string[]): Promise<string> {
    return (await this.#succeed(args)).stdout;
  }

  async #succeed(args: string[]): Promise<Outcome> {
    const at = args.indexOf('--');
    const words = at < 0 ? [...args, '--dir', this.dir] : [...args.slice(0, at), '--dir', this.dir, ...args.slice(at)];
    // The command times out by itself, and reports why.
    const outcome = await execute('./kontiki', words, { timeoutMs: 600_000 });
    if (outcome.code !== 0) throw new Error(`kontiki ${args.join(' ')}: ${outcome.stderr}${outcome.stdout}\n${this.logs()}`);
    return outcome;
  }

  /**
   * `kontiki dev …` in this process; a new one would cost as much CPU as four kubectl runs. For commands whose output does not
   * matter and that start no programs.
   */
  async dev(...words: string[]): Promise<void> {
    try {
      await kontikiProgram().parseAsync(['dev', ...words, '--dir', this.dir], { from: 'user' });
    } catch (error) {
      throw new Error(`kontiki dev ${words.join(' ')}: ${failureText(error)}\n${this.logs()}`);
    }
  }

  /** Like `kontiki dev start`, also in this process. */
  async startPeer(name: string, join: Partial<Joining> = {}, program = [resolve('kontiki')]): Promise<void> {
    const { state } = this;
    const peer = peerOf(state, name);
    if (isAlive(peer)) throw new Error(`${peer.name} runs`);
    startPeer(state, peer, join, program);
    await statusWhenReady(peer).catch((error) => {
      throw new Error(`${failureText(error)}\n${this.logs()}`);
    });
  }

  /** Standard output of a command on a peer's node, as `kontiki dev shell` runs it; it must succeed. */
  async on(name: string, ...command: string[]): Promise<string> {
    const { code, stdout, stderr } = await execute('nsenter', onPeer(this.state, peerOf(this.state, name), command));
    if (code !== 0) throw new Error(`${command.join(' ')} → ${code}: ${stderr}${stdout}`);
    return stdout;
  }

  /** The stock kubectl, by default the newest. */
  kubectl(
    args: string[],
    options: { version?: string; input?: string; timeoutMs?: number; peer?: number } = {},
  ): Promise<Outcome> {
    const command = kubectlFile(options.version);
    const server = options.peer ? [`--server=https://127.0.0.1:${this.state.peers[options.peer - 1]?.localPort}`] : [];
    return execute(command, [...server, ...args], {
      env: { ...withoutPrograms, KUBECONFIG: `${this.dir}/kubeconfig`, HOME: this.dir },
      ...(options.input === undefined ? {} : { input: options.input }),
      timeoutMs: options.timeoutMs ?? timeoutMs,
    });
  }

  /** A long-running kubectl, for what it prints until it is stopped. */
  start(args: string[], version?: string): { until(text: string): Promise<string>; end(signal?: NodeJS.Signals): Promise<void> } {
    const env = { ...process.env, ...withoutPrograms, KUBECONFIG: `${this.dir}/kubeconfig`, HOME: this.dir };
    const child = spawn(kubectlFile(version), args, { env, stdio: ['ignore', 'pipe', 'inherit'] });
    const closed = new Promise<void>((resolve) => child.once('close', () => resolve()));
    let seen = '';
    child.stdout.setEncoding('utf8').on('data', (chunk: string) => {
      seen += chunk;
    });
    return {
      until: (text) =>
        this.eventually(`"${text}" from kubectl ${args.join(' ')}`, async () => (seen.includes(text) ? seen : undefined)),
      end: (signal = 'SIGTERM') => {
        child.kill(signal);
        return closed;
      },
    };
  }

  /** Standard output of a kubectl that must succeed. */
  async ok(
    args: string[],
    options: { version?: string; input?: string; timeoutMs?: number; peer?: number } = {},
  ): Promise<string> {
    const outcome = await this.kubectl(args, options);
    if (outcome.code === 0) return outcome.stdout;
    const object = args[0] === 'wait' ? args.find((argument) => /^[a-z]+\/\S+$/.test(argument)) : undefined;
    // Added because `wait` does not report what is missing.
    const state = object ? (await this.kubectl(['describe', object])).stdout : '';
    const details = `${outcome.stderr}${outcome.stdout}${state}`;
    throw new Error(`kubectl ${options.version ?? ''} ${args.join(' ')} → ${outcome.code}: ${details}`);
  }

  /** Resolves when a kubectl that must succeed prints exactly this, or a match of the pattern. */
  async prints(wanted: string | RegExp, args: string[], options: { version?: string; peer?: number } = {}): Promise<void> {
    await this.eventually(`${JSON.stringify(String(wanted))} from kubectl ${args.join(' ')}`, async () => {
      const text = await this.ok(args, options);
      if (typeof wanted === 'string' ? text !== wanted : !wanted.test(text)) throw new Error(text);
      return true;
    });
  }

  /** Creates a ConfigMap as soon as the cluster accepts it. An unacknowledged create may still have succeeded. */
  async createConfigMap(name: string, peer: number): Promise<void> {
    const map = { metadata: { name }, data: { a: 'b' } };
    const create = async (client: ReturnType<typeof labClient>) => {
      try {
        await client.create(configMaps, map, { namespace: 'default', signal: AbortSignal.timeout(20_000) });
      } catch (error) {
        if (!isReason(error, 'AlreadyExists')) throw error;
      }
      return true;
    };
    await this.eventually(`${name} through peer-${peer}`, () => this.request(create, peer));
  }

  /** What `kontiki dev status` shows, without starting a process, since tests poll it. */
  status(): Promise<PeerRow[]> {
    return peerRows(this.state);
  }

  /** What `kontiki member list` prints on a peer's node. */
  members(peer: number): Promise<MemberView[]> {
    const { dataDir } = peerOf(this.state, String(peer));
    return callDaemon(pathsOf(dataDir).controlSocket, 'GET /members');
  }

  /** The number of the one leader, as soon as there is exactly one. */
  async leader(): Promise<number> {
    return this.eventually('one leader', async () => {
      const leaders = (await this.status()).filter((peer) => peer.alive && peer.role === 'leader');
      return leaders.length === 1 ? Number(leaders[0]?.name.replace('peer-', '')) : undefined;
    });
  }

  /**
   * The first value of `probe` that is not undefined; fails with the last error after `withinMs`. It sleeps twice as long as the
   * probe took, so that a kubectl probe leaves most of a CPU to the cluster, and polls less often as time passes.
   */
  async eventually<T>(what: string, probe: () => Promise<T | undefined>, withinMs = timeoutMs): Promise<T> {
    const until = untilWith({
      timeoutMs: withinMs,
      intervalMs: (probeMs, elapsedMs) => Math.min(1_000, Math.max(100, 2 * probeMs, elapsedMs / 10)),
      ignoresErrors: true,
      details: () => this.logs(),
    });

    // A result may be falsy.
    const found = await until(what, async () => {
      const value = await probe();
      return value !== undefined && { value };
    });
    return found.value;
  }

  /** The lines with this code in the log of a node. */
  logged(peer: number, code: string): LogLine[] {
    return readLog(this.state.peers[peer - 1]!.logFile).filter((line) => line.code === code);
  }

  /** The end of every peer's log, for failures. */
  logs(lines = 15): string {
    let peers: LabState['peers'] = [];
    try {
      peers = this.state.peers;
    } catch {
      return '(no lab)';
    }
    return peers
      .map((peer) => {
        const text = spawnSync('tail', ['-n', String(lines), peer.logFile], { encoding: 'utf8' }).stdout;
        return `--- ${peer.name}\n${text}`;
      })
      .join('\n');
  }
}

/** A lab's leftovers on the host: namespaces, cgroups, mounts, processes. */
function remains(lab: { id: string; dir: string }): string[] {
  const found: string[] = [];
  const namespaces = spawnSync('ip', ['netns', 'list'], { encoding: 'utf8' }).stdout;
  found.push(...namespaces.split('\n').filter((line) => line.includes(`ktk-${lab.id}-`)));
  const cgroups = spawnSync('find', ['/sys/fs/cgroup', '-maxdepth', '3', '-name', `kontiki-${lab.id}*`], {
    encoding: 'utf8',
  }).stdout;
  found.push(...cgroups.split('\n').filter(Boolean));
  found.push(
    ...readFileSync('/proc/self/mountinfo', 'utf8')
      .split('\n')
      .filter((line) => line.includes(lab.dir)),
  );
  const processes = spawnSync('ps', ['-eo', 'pid,args'], { encoding: 'utf8' }).stdout;
  found.push(...processes.split('\n').filter((line) => line.includes(lab.dir)));
  return found;
}
