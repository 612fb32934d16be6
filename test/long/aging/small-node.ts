/** A node of a local cluster whose daemon and agent share 1 GiB. Containers, haproxy and the DNS server are in other cgroups. */

import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import * as assert from 'uvu/assert';
import { retainedRootOf } from '../../../src/agent/layout/names.ts';
import { retentionLimits } from '../../../src/agent/layout/retention.ts';
import { callDaemon } from '../../../src/cli/client/control-client.ts';
import { pathsOf } from '../../../src/config/config.ts';
import { daemonTree } from '../../../src/daemon/cli.ts';
import { readIfExists } from '../../../src/host/linux/durable-file.ts';
import { stopPeer } from '../../../src/local-cluster/peers.ts';
import { type LabPeer, pidOf } from '../../../src/local-cluster/state/state.ts';
import { services } from '../../../src/machinery/resources/resources.ts';
import { execute, type Lab } from '../../support/lab.ts';
import { fillApiCaches } from './caches.ts';
import { audit, levelsOfFiles } from './files.ts';
import type { Sample } from './growth.ts';
import type { Heap, Mode } from './inspect.ts';
import { isAtLimit, type Level, type Program, structures, structuresOf } from './structures.ts';
import { Workload } from './workload.ts';

const memoryBytes = 2 ** 30;
/** LevelDB's levels 0 to 2, for a state of up to 1 GB. */
const uncompactedKiBMax = 130 * 1024;
/** In the node's own network namespace. */
const upstreamDns = '127.0.0.77';
export const nodeConfig = {
  audit,
  agent: { dns: { hosts: {}, forward: { 'aging.test': [upstreamDns] } }, ingress: { accessLog: true, proxyProtocolFrom: [] } },
};
const programs = Object.keys(structures) as Program[];

const cgroups = existsSync('/sys/fs/cgroup/cgroup.controllers')
  ? { root: '/sys/fs/cgroup', limit: 'memory.max', events: 'memory.events' }
  : { root: '/sys/fs/cgroup/memory', limit: 'memory.limit_in_bytes', events: 'memory.oom_control' };

export class SmallNode {
  readonly peer: LabPeer;
  readonly #lab: Lab;
  readonly #cgroup: string;

  constructor(lab: Lab, peer: LabPeer) {
    this.peer = peer;
    this.#lab = lab;
    this.#cgroup = join(cgroups.root, `kontiki-${lab.state.id}-${peer.name}`);
    mkdirSync(this.#cgroup);
  }

  get oomKills(): number {
    return Number(/^oom_kill (\d+)/m.exec(readFileSync(join(this.#cgroup, cgroups.events), 'utf8'))![1]);
  }

  /** Without the page cache. */
  get usedMiB(): number {
    return Math.round(Number(/^(?:rss|anon) (\d+)/m.exec(readFileSync(join(this.#cgroup, 'memory.stat'), 'utf8'))![1]) / 2 ** 20);
  }

  /** The limit applies from the first restart on. */
  async restart(signal: 'SIGTERM' | 'SIGKILL', meanwhile?: () => Promise<unknown>): Promise<void> {
    await stopPeer(this.peer, signal);
    await meanwhile?.();

    this.#limitMemory(memoryBytes);
    const limited = ['sh', '-c', 'echo $$ >"$0/cgroup.procs" && exec "$@"', this.#cgroup, resolve('kontiki')];
    await this.#lab.startPeer(this.peer.name, {}, limited);
  }

  async pids(): Promise<Record<Program, number>> {
    const daemon = pidOf(this.peer);
    const tree = daemon ? await daemonTree(daemon) : [];
    const agent = tree.find((pid) => readIfExists(`/proc/${pid}/cmdline`)?.includes('/agent.js'));
    if (!daemon || !agent) throw new Error(`the daemon or the agent of ${this.peer.name} has ended`);

    const dns = JSON.parse(readFileSync(join(this.peer.dataDir, 'agent', 'dns.json'), 'utf8')) as { pid: number };
    return { daemon, agent, dns: dns.pid };
  }

  async fillCaches(): Promise<void> {
    await this.#lab.request(fillApiCaches, this.peer.number);

    const { spec } = await this.#lab.request(
      (client) => client.get(services, 'kube-dns', { namespace: 'kube-system' }),
      this.peer.number,
    );
    await this.#run('dns-queries.ts', spec!.clusterIP!, upstreamDns);
  }

  async sample(): Promise<Sample> {
    const pids = await this.pids();

    // The agent's connection pool keeps the size of its largest recent burst, so it has its own tolerance.
    const sockets = readFileSync(`/proc/${pids.daemon}/net/unix`, 'utf8').split('\n');
    const pooled = sockets.filter((line) => line.endsWith('/api.sock')).length;
    const sample: Sample = { heapKiB: {}, buffersKiB: {}, descriptors: {}, connections: { agent: pooled }, diskKiB: {} };

    for (const program of programs) {
      sample.descriptors[program] = readdirSync(`/proc/${pids[program]}/fd`).length - (program === 'dns' ? 0 : pooled);
      for (const [thread, { heap, buffers }] of Object.entries(await this.#inspect<Heap>('heaps', program))) {
        sample.heapKiB[`${program}/${thread}`] = Math.round(heap / 1024);
        sample.buffersKiB[`${program}/${thread}`] = Math.round(buffers / 1024);
      }
    }

    for (const directory of ['raft', 'past', 'agent', 'audit']) {
      sample.diskKiB[directory] = await diskKiB(join(this.peer.dataDir, directory));
    }

    // LevelDB keeps replaced values until it compacts them. That sawtooth is longer than the test, so only its height is checked.
    const stateKiB = Math.round((await new Workload(this.#lab, this.peer).metric('kontiki_state_size_bytes')) / 1024);
    const storeKiB = await diskKiB(join(this.peer.dataDir, 'store'));
    assert.ok(storeKiB <= stateKiB + uncompactedKiBMax, `the store takes ${storeKiB} KiB for a state of ${stateKiB} KiB`);
    sample.diskKiB.state = stateKiB;
    return sample;
  }

  async seed(isLeader: boolean): Promise<void> {
    for (const program of programs) await this.#inspect('seed', program, isLeader);
  }

  /** Of each structure, the first instance that is not at its limit, or else the emptiest. */
  async levelsInMemory(isLeader: boolean): Promise<Level[]> {
    // The inspector lists all objects, and that memory is not the node's. The next restart lowers the limit again.
    this.#limitMemory(2 * memoryBytes);

    const levels: Level[] = [];
    for (const program of programs) {
      const threads = Object.values(await this.#inspect<Record<string, number[]>>('level', program, isLeader));

      for (const { name, fullAt } of structuresOf(program, isLeader)) {
        const shares = threads.flatMap((thread) => thread[name]!).filter((share) => share !== 0);
        const share = shares.sort((a, b) => a - b).find((share) => !isAtLimit({ name, share, fullAt })) ?? shares[0] ?? 0;
        levels.push({ name: `${program} ${name}`, share, fullAt });
      }
    }
    return levels;
  }

  async levelsOnDisk(): Promise<Level[]> {
    const paths = pathsOf(this.peer.dataDir);
    const logs = retainedRootOf(join(this.peer.dataDir, 'agent'));
    const byPods = readdirSync(logs).length / retentionLimits.pods;
    const byBytes = (1024 * (await diskKiB(logs))) / retentionLimits.bytes;

    const { history } = await callDaemon(paths.controlSocket, 'GET /status');
    return [
      { name: 'logs of deleted pods', share: Math.max(byPods, byBytes) },
      // The history drops large parts at once, so it counts as full once it has dropped one.
      { name: 'history', share: history!.bytes / history!.bytesMax, fullAt: history!.isTruncated ? 0 : 1 },
      ...levelsOfFiles(this.peer),
    ];
  }

  /** Call it when the cluster is down. */
  removeCgroup(): void {
    rmdirSync(this.#cgroup);
  }

  #limitMemory(bytes: number): void {
    writeFileSync(join(this.#cgroup, cgroups.limit), String(bytes));
  }

  /** Returns a result for each thread. */
  async #inspect<T>(mode: Mode, program: Program, isLeader = false): Promise<Record<string, T>> {
    const pid = String((await this.pids())[program]);
    return JSON.parse(await this.#run('inspect.ts', mode, program, pid, isLeader ? 'leader' : 'follower'));
  }

  #run(script: string, ...args: string[]): Promise<string> {
    return this.#lab.on(this.peer.name, process.execPath, join(import.meta.dirname, script), ...args);
  }
}

async function diskKiB(directory: string): Promise<number> {
  // du fails if a file is deleted meanwhile, but still prints the sum.
  const { stdout } = await execute('du', ['-sxk', directory]);
  return Number.parseInt(stdout, 10);
}
