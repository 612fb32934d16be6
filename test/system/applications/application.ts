/** What the tests know of an application: its images and manifests, how a client uses it, and what must be there at the end. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { LabNetwork } from '../../../src/cli/lab/network.ts';
import { pods } from '../../../src/machinery/resources.ts';
import type { Pod } from '../../../src/machinery/types.ts';
import { execute, type Lab } from '../../support/lab.ts';
import type { DebianImage } from './debian-images.ts';

export interface Application {
  /** Its namespace is called the same. */
  name: string;
  images: DebianImage[];
  /** The manifest in the form in which people find it. */
  manifest: string;
  /** Whether clients are served while any one machine is away. Others wait for the machine with their volume. */
  outlivesMachine: boolean;
  /** What the manifest needs and does not hold, such as passwords. */
  secrets?(site: Site): Promise<void>;
  /** What is more than the manifest. Begins when everything in the manifest is ready, and may be left out. */
  prepare?(site: Site): Promise<void>;
  /**
   * One use by a client, again and again until the end. It remembers what the application has acknowledged. It may fail while a machine is
   * away, but not for ever.
   */
  use(site: Site): Promise<void>;
  /** Compares the application's data with what it has acknowledged, and says in a few words what was there. Throws when something is missing. */
  check(site: Site): Promise<string>;
  /** The book for tests that look again and again, and put backups in the place of lost volumes. */
  allocator?: Book;
}

export interface Book {
  ledger: Ledger;
  /** The numbers that are there now. */
  numbers(site: Site): Promise<number[]>;
  /** The claims to be saved. */
  volumes: { claim: string; holdsNumbers?: true }[];
  /** Each of these volumes holds all numbers: one that is lost begins anew, and a backup is for when all are. */
  hasReplicas?: true;
}

export const manifestOf = (name: string) => readFileSync(join(import.meta.dirname, 'manifests', `${name}.yaml`), 'utf8');

/** Where an application lives: its namespace, and the home network around the machines, in which its clients are. */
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

  /** A shell's output in a pod or workload. */
  shell(target: string, script: string, input?: string): Promise<string> {
    return this.kubectl(['exec', '-i', target, '--', 'sh', '-c', script], { input: input ?? '', timeoutMs: 60_000 });
  }

  /** A ready pod with this label, on a machine that lives. */
  async readyPod(selector: string): Promise<string> {
    const options = { namespace: this.namespace, labelSelector: selector };
    const { items } = await this.lab.ask((client) => client.list(pods, options));
    const isReady = ({ metadata, status }: Pod) =>
      !metadata.deletionTimestamp && status?.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True');
    const name = items.find(isReady)?.metadata.name;
    if (!name) throw new Error(`no pod with ${selector} is ready: ${JSON.stringify(items.map(({ status }) => status))}`);
    return name;
  }

  /** Runs a program of this computer in the network of the machines, but on none of them. */
  async atHome(command: string, args: string[], input?: string, timeoutMs = 60_000): Promise<string> {
    const { bridgeFile } = new LabNetwork(this.lab.state.id);
    const outcome = await execute('nsenter', [`--net=${bridgeFile}`, command, ...args], {
      ...(input === undefined ? {} : { input }),
      timeoutMs,
    });
    if (outcome.code !== 0) throw new Error(`${command} ${args.join(' ')} → ${outcome.code}: ${outcome.stderr}`);
    return outcome.stdout;
  }

  /** The addresses of all machines. */
  get machines(): string[] {
    const network = new LabNetwork(this.lab.state.id);
    return this.lab.state.peers.map(({ number, address }) => address ?? network.peer(number).address);
  }

  /** The address of a machine that lives, another one each time. */
  async machine(): Promise<string> {
    const peers = await this.lab.status();
    const living = this.machines.filter((_, index) => peers[index]?.alive);
    return living[this.#asked++ % living.length] as string;
  }
  #asked = 0;
}

/** Numbers that an application has acknowledged, and those whose fate is unknown. */
export class Ledger {
  readonly acknowledged: number[] = [];
  #next = 1;

  /** Uses a new number; it counts as acknowledged when `write` resolves. */
  async write(write: (number: number) => Promise<void>): Promise<void> {
    const number = this.#next++;
    await write(number);
    this.acknowledged.push(number);
  }

  /** Counts no longer on what was acknowledged after the first `count`, because it is known to be lost. Returns how many these are. */
  giveUpAfter(count: number): number {
    return this.acknowledged.splice(count).length;
  }

  /** Throws when one that was acknowledged is not among `there`. */
  compare(there: Iterable<number>, what: string): string {
    const found = new Set(there);
    const missing = this.acknowledged.filter((number) => !found.has(number));
    if (this.acknowledged.length === 0) throw new Error(`no ${what} were acknowledged`);
    if (missing.length > 0) throw new Error(`of ${this.acknowledged.length} ${what} these are lost: ${missing.join(', ')}`);
    return `${this.acknowledged.length} ${what}`;
  }
}
