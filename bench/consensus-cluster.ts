/** Three Kontiki peers on loopback, one process each, with their data in the temporary directory. */
import { type ChildProcess, fork } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { bundle } from '../scripts/bundle.ts';
import type { MembershipChange } from '../src/consensus/types.ts';
import { generateIdentity } from '../src/transport/index.ts';
import type { PeerOptions } from './consensus-peer.ts';
import { type Contestant, daemonFlags } from './contestant.ts';

/** Bundled like the daemon, because unbundled code costs memory and garbage collection. */
const bundles = 'dist/bench';

const peerPort = (index: number) => 23_901 + index;
const clientPort = (index: number) => 23_911 + index;

export class ConsensusCluster implements Contestant {
  readonly name = 'kontiki';
  readonly ports = [0, 1, 2].map(clientPort);
  /** The system call with which the log writes. */
  readonly syncedWrite = 'pwrite64';
  readonly #dir: string;
  readonly #options: PeerOptions[];
  #peers: ChildProcess[] = [];

  private constructor(dir: string, options: PeerOptions[]) {
    this.#dir = dir;
    this.#options = options;
  }

  /** Must be called from the project's root. */
  static async start(): Promise<ConsensusCluster> {
    await bundle({ 'consensus-peer': 'bench/consensus-peer.ts', 'peer-thread': 'src/peer/linux/peer-thread.ts' }, bundles);
    const dir = mkdtempSync(join(tmpdir(), 'ktk-bench-'));
    const identities = await Promise.all([0, 1, 2].map(() => generateIdentity()));
    const members = identities.map(({ id }, index) => ({
      id,
      addresses: [`/ip4/127.0.0.1/tcp/${peerPort(index)}`],
      nodeName: `p${index}`,
    }));
    const options = identities.map(({ id, privateKey }, index) => ({
      ...{ id, privateKey: Buffer.from(privateKey).toString('base64'), name: `p${index}`, dir: join(dir, `p${index}`) },
      ...{ peerPort: peerPort(index), clientPort: clientPort(index), members, bootstrap: index === 0 },
    }));
    const cluster = new ConsensusCluster(dir, options);
    try {
      for (const { dir: own } of options) mkdirSync(own);
      for (const index of [0, 1, 2]) await cluster.restart(index);
      for (const { id } of members.slice(1)) {
        await cluster.#change({ type: 'addLearner', peer: id });
        await cluster.#change({ type: 'promote', peer: id });
      }
    } catch (error) {
      cluster.close();
      throw error;
    }
    return cluster;
  }

  pid(index: number): number {
    return this.#peers[index]?.pid as number;
  }

  kill(index: number): void {
    this.#peers[index]?.kill('SIGKILL');
  }

  async restart(index: number): Promise<void> {
    const peer = fork(`${bundles}/consensus-peer.js`, [JSON.stringify(this.#options[index])], {
      execArgv: daemonFlags,
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    });
    this.#peers[index] = peer;
    await responseOf(peer);
  }

  close(): void {
    for (const peer of this.#peers) peer.kill('SIGKILL');
    rmSync(this.#dir, { recursive: true, force: true, maxRetries: 5 });
  }

  /** Sends the change to the first peer, which bootstrapped the cluster. Retries while the new member is not ready. */
  async #change(change: MembershipChange): Promise<void> {
    const founder = this.#peers[0] as ChildProcess;
    for (;;) {
      const response = responseOf(founder);
      founder.send(change);
      const { error, code = '' } = await response;
      if (error === undefined) return;
      if (!transientCodes.includes(code)) throw new Error(`the membership could not be changed: ${error}`);
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  }
}

/** Errors that clear once the new member has caught up. */
const transientCodes = ['LearnerBehind', 'NotReady', 'QuorumAtRisk'];

interface PeerResponse {
  error?: string;
  code?: string;
}

function responseOf(peer: ChildProcess): Promise<PeerResponse> {
  return new Promise((resolve, reject) => {
    const onExit = () => reject(new Error('a peer ended'));
    peer.once('exit', onExit);
    peer.once('message', (response) => {
      peer.off('exit', onExit);
      resolve(response as PeerResponse);
    });
  });
}
