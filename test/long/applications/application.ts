/** Describes an application under test: its images and manifests, how a client uses it, and the data expected at the end. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { LabNetwork } from '../../../src/local-cluster/network.ts';
import type { Pod } from '../../../src/machinery/kinds/types.ts';
import { pods } from '../../../src/machinery/resources/resources.ts';
import { execute, type Lab } from '../../support/lab.ts';
import type { DebianImage } from './debian-images.ts';

export interface Application {
  /** Also the name of its namespace. */
  name: string;
  images: DebianImage[];
  /** The manifest as it is commonly published. */
  manifest: string;
  /** Whether clients are served while any one node is down. Otherwise they wait for the node that has the volume. */
  outlivesNode: boolean;
  /** Creates what the manifest needs but does not contain, such as passwords. */
  secrets?(site: Site): Promise<void>;
  /** Optional setup beyond the manifest. Runs once everything in the manifest is ready. */
  prepare?(site: Site): Promise<void>;
  /** One client operation, repeated until the end. Records what was acknowledged. May fail while a node is down, but must recover. */
  use(site: Site): Promise<void>;
  /** Compares the application's data with what it acknowledged and returns a short summary. Throws if data is missing. */
  check(site: Site): Promise<string>;
  /** For tests that verify the data repeatedly and restore lost volumes from backups. */
  allocator?: DataRecord;
}

export interface DataRecord {
  ledger: Ledger;
  /** The numbers currently stored. */
  numbers(site: Site): Promise<number[]>;
  /** The PVCs to back up. */
  volumes: { claim: string; holdsNumbers?: true }[];
  /** Each volume holds all numbers: a lost one starts empty, and a backup is needed only if all are lost. */
  hasReplicas?: true;
}

export const manifestOf = (name: string) => readFileSync(join(import.meta.dirname, 'manifests', `${name}.yaml`), 'utf8');

/** An application's environment: its namespace, and the LAN around the nodes where its clients run. */
export class Site {
  readonly lab: Lab;
  readonly namespace: string;

  constructor(lab: Lab, namespace: string) {
    this.lab = lab;
    this.namespace = namespace;
  }

  /** Standard output of a kubectl that must succeed. */
  kubectl(args: string[], options: { input?: string; timeoutMs?: number; peer?: number } = {}): Promise<string> {
    return this.lab.ok(['--namespace', this.namespace, ...args], options);
  }

  /** Runs a script in a pod or workload and returns its output. */
  shell(target: string, script: string, input?: string): Promise<string> {
    return this.kubectl(['exec', '-i', target, '--', 'sh', '-c', script], { input: input ?? '', timeoutMs: 60_000 });
  }

  /** A ready pod with this label, on a live node. */
  async readyPod(selector: string): Promise<string> {
    const options = { namespace: this.namespace, labelSelector: selector };
    const { items } = await this.lab.request((client) => client.list(pods, options));
    const isReady = ({ metadata, status }: Pod) =>
      !metadata.deletionTimestamp && status?.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True');
    const name = items.find(isReady)?.metadata.name;
    if (!name) throw new Error(`no pod with ${selector} is ready: ${JSON.stringify(items.map(({ status }) => status))}`);
    return name;
  }

  /** Runs one of the host's programs in the nodes' LAN, but not on a node. */
  async atHome(command: string, args: string[], input?: string, timeoutMs = 60_000): Promise<string> {
    const { bridgeFile } = new LabNetwork(this.lab.state.id);
    const outcome = await execute('nsenter', [`--net=${bridgeFile}`, command, ...args], {
      ...(input === undefined ? {} : { input }),
      timeoutMs,
    });
    if (outcome.code !== 0) throw new Error(`${command} ${args.join(' ')} → ${outcome.code}: ${outcome.stderr}`);
    return outcome.stdout;
  }

  /** The addresses of all nodes. */
  get nodes(): string[] {
    const network = new LabNetwork(this.lab.state.id);
    return this.lab.state.peers.map(({ number, address }) => address ?? network.peer(number).address);
  }

  /** The address of a live node, round-robin. */
  async nodeName(): Promise<string> {
    const peers = await this.lab.status();
    const liveAddresses = this.nodes.filter((_, index) => peers[index]?.alive);
    return liveAddresses[this.#requests++ % liveAddresses.length] as string;
  }
  #requests = 0;
}

/** Numbers that an application has acknowledged, and those with an unknown outcome. */
export class Ledger {
  readonly acknowledged: number[] = [];
  #next = 1;

  /** Uses a new number; it counts as acknowledged when `write` resolves. */
  async write(write: (number: number) => Promise<void>): Promise<void> {
    const number = this.#next++;
    await write(number);
    this.acknowledged.push(number);
  }

  /** Drops the acknowledgements after the first `count`, which are known to be lost. Returns how many were dropped. */
  giveUpAfter(count: number): number {
    return this.acknowledged.splice(count).length;
  }

  /** Throws if an acknowledged number is not in `there`. */
  compare(there: Iterable<number>, what: string): string {
    const found = new Set(there);
    const missing = this.acknowledged.filter((number) => !found.has(number));
    if (this.acknowledged.length === 0) throw new Error(`no ${what} were acknowledged`);
    if (missing.length > 0) throw new Error(`of ${this.acknowledged.length} ${what} these are lost: ${missing.join(', ')}`);
    return `${this.acknowledged.length} ${what}`;
  }
}
