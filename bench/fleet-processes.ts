/** Starts simulated workers (fleet-node.ts) in processes of their own (fleet-part.ts), and joins them to a local cluster. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { bridgeAddress, LabNetwork } from '../src/local-cluster/network.ts';
import { peerPort } from '../src/local-cluster/state/state.ts';
import type { Lab } from '../test/support/lab.ts';

/** With more nodes, a process pauses for seconds during garbage collection. */
const perProcess = 125;

export class FleetProcesses {
  readonly #parts: ChildProcess[] = [];
  readonly #checkout: string;

  /** The workers run the code of `checkout`. */
  constructor(checkout = '.') {
    this.#checkout = checkout;
  }

  /** Resolves when all have joined. They are named `sim-1` and so on. */
  async start(lab: Lab, nodeCount: number): Promise<void> {
    const create = ['token', 'create', '--worker', '--config', lab.state.peers[0]!.configFile];
    const token = (await lab.on('1', resolve('kontiki'), ...create)).trim();
    const net = new LabNetwork(lab.state.id);
    const join = `${net.peer(1).address}:${peerPort}`;
    const part = resolve(this.#checkout, 'bench/fleet-part.ts');
    const command = [`--net=${net.bridgeFile}`, process.execPath, ...process.execArgv, part];
    for (let first = 1; first <= nodeCount; first += perProcess) {
      const last = Math.min(nodeCount, first + perProcess - 1);
      const child = spawn('nsenter', [...command, String(first), String(last), bridgeAddress, join, token], {
        stdio: ['pipe', 'pipe', 'inherit'],
        // Linux divides the CPU between sessions. In the client's session, nodes would lag whenever the client is busy.
        detached: true,
      });
      this.#parts.push(child);
    }
    await Promise.all(this.#parts.map(joined));
  }

  /** Stops one node like a power failure. */
  stopNode(name: string): void {
    this.#tell(`stop ${name}`);
  }

  /** All nodes reset their connections, and dial again at once. */
  reconnect(): void {
    this.#tell('reconnect');
  }

  async close(): Promise<void> {
    for (const part of this.#parts.splice(0)) if (part.kill('SIGKILL')) await once(part, 'close');
  }

  #tell(command: string): void {
    for (const part of this.#parts) part.stdin!.write(`${command}\n`);
  }
}

async function joined(part: ChildProcess): Promise<void> {
  for await (const line of createInterface({ input: part.stdout! })) if (line === 'joined') return;
  throw new Error('a part of the fleet has ended');
}
