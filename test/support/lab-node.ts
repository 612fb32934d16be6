/** A whole node of the local cluster: it fails together with its containers and everything that outlives its daemon. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { clearNode } from '../../src/cluster/membership/linux/reset.ts';
import { pathsOf } from '../../src/config/config.ts';
import { loadConfig } from '../../src/config/linux/load.ts';
import { errorCode } from '../../src/lib/errors.ts';
import { signalPeer, trySignal } from '../../src/local-cluster/peers.ts';
import { healSyncs, slowSyncs } from '../../src/local-cluster/slow-disk.ts';
import { peerOf } from '../../src/local-cluster/state/state.ts';
import { mirrorPort } from '../../src/machinery/volumes/replica-status.ts';
import { hasIoUring } from './io-uring.ts';
import type { Lab } from './lab.ts';

export class Node {
  readonly name: string;
  readonly #lab: Lab;
  readonly #number: string;

  constructor(lab: Lab, name: string) {
    this.#lab = lab;
    this.name = name;
    this.#number = name.replace('peer-', '');
  }

  /** Dies silently. Its disk stays as it was. */
  async die(): Promise<void> {
    await this.cutOff();
    await this.#lab.dev('kill', this.#number);
    await clearNode(loadConfig(this.#peer.configFile));
  }

  /** Ends its daemon gracefully, and then all else that runs on it. */
  async shutDown(): Promise<void> {
    await this.#lab.dev('stop', this.#number);
    await clearNode(loadConfig(this.#peer.configFile));
  }

  cutOff(): Promise<void> {
    return this.#lab.dev('cut', this.#number);
  }

  /**
   * Spares the replica process, which is partitioned instead: local nodes share a kernel, which would wait for that process
   * before creating a loop device on any of them.
   */
  async freeze(): Promise<void> {
    await this.cutOff();
    await this.#signal('SIGSTOP');
  }

  async thaw(): Promise<void> {
    await this.#signal('SIGCONT');
    await this.#lab.dev('heal');
  }

  /** Drops all packets to its replication port during `work`. To writers, it has vanished without a reset. */
  async withBlockedReplication(work: () => Promise<void>): Promise<void> {
    const rules = `add table inet blocked; add chain inet blocked input { type filter hook input priority -10; }
      add rule inet blocked input tcp dport ${mirrorPort} drop`;
    await this.#lab.on(this.name, 'nft', rules);
    try {
      await work();
    } finally {
      await this.#lab.on(this.name, 'nft', 'delete table inet blocked');
    }
  }

  /** Delays each sync of the replica process, until `heal`. The node must have started after `forbidIoUring`. */
  slow(ms: number): Promise<void> {
    if (hasIoUring(this.#mirror())) throw new Error(`${this.name} uses io_uring, whose requests strace cannot delay`);
    return slowSyncs(this.#mirror(), this.name, ms);
  }

  heal(): Promise<void> {
    return healSyncs(this.#mirror(), this.name);
  }

  get #peer() {
    return peerOf(this.#lab.state, this.#number);
  }

  #mirror(): number {
    const file = join(pathsOf(this.#peer.dataDir).agent, 'mirror.json');
    return (JSON.parse(readFileSync(file, 'utf8')) as { pid: number }).pid;
  }

  async #signal(signal: NodeJS.Signals): Promise<void> {
    const { cgroupRoot } = loadConfig(this.#peer.configFile).agent;
    const pids = readdirSync('/proc').map(Number).filter(Boolean);
    const mirror = this.#mirror();
    for (const pid of pids) if (pid !== mirror && isBelow(pid, cgroupRoot)) trySignal(pid, signal);
    await signalPeer(this.#peer, signal);
  }
}

function isBelow(pid: number, cgroup: string): boolean {
  try {
    return new RegExp(`/${cgroup}(/|-ingress$|$)`, 'm').test(readFileSync(`/proc/${pid}/cgroup`, 'utf8'));
  } catch (error) {
    if (errorCode(error) === 'ENOENT' || errorCode(error) === 'ESRCH') return false;
    throw error;
  }
}
