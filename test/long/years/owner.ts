/** The administrator of a five-node cluster with applications: backs them up and checks their health. */
import { copyFileSync, mkdirSync } from 'node:fs';
import type { ListedVolume } from '../../../src/cli/volumes/left-volumes.ts';
import { pathsOf } from '../../../src/config/config.ts';
import { bridgeAddress, LabNetwork } from '../../../src/local-cluster/network.ts';
import type { MemberView } from '../../../src/rpc/messages/membership.ts';
import { execute, type Lab } from '../../support/lab.ts';
import { type LabRegistry, startRegistry } from '../../support/registry.ts';
import type { Application, DataRecord, Ledger } from '../applications/application.ts';
import { writeDebianImages } from '../applications/debian-images.ts';
import { install, type User } from '../applications/user.ts';
import { Node } from './node.ts';

/** JSON output has the released keys. */
type PrintedVolume = Omit<ListedVolume, 'node'> & { machine: string };

/** The timeout for self-healing on a busy host. */
const healingMs = 600_000;
const keepingMs = 500;
/** Failures during an incident are expected, so they are not logged. */
const habits = { say: () => undefined, pauseMs: 1_000 };
/** The registry is in the nodes' network, and stands in for a public one. */
const registryHost = `${bridgeAddress}:5000`;

interface Conditions {
  metadata: { name: string; namespace?: string; deletionTimestamp?: string };
  spec?: { unschedulable?: boolean };
  status?: { phase?: string; conditions?: { type: string; status: string }[] };
}
const isReady = ({ status }: Conditions) =>
  status?.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True') === true;

export interface Backup {
  namespace: string;
  claim: string;
  file: string;
  /** The backup holds the first `count` acknowledged numbers of this application. */
  ledger?: Ledger;
  count: number;
  isReplica: boolean;
}

export class Owner {
  readonly lab: Lab;
  readonly #program: string;
  readonly nodes: Node[];
  /** The backup location, outside all nodes. */
  readonly safe: string;
  readonly snapshot: string;
  readonly clusterKey: string;
  backups: Backup[] = [];
  users: User[] = [];
  #registry: LabRegistry | undefined;
  #stopKeeping: (() => void) | undefined;

  constructor(lab: Lab, count: number, program: string) {
    this.lab = lab;
    this.#program = program;
    this.nodes = Array.from({ length: count }, (_, index) => new Node(lab, index + 1, program));
    this.safe = `${lab.dir}/safe`;
    this.snapshot = `${this.safe}/kontiki.snapshot`;
    this.clusterKey = `${this.safe}/cluster.key`;
    mkdirSync(this.safe);
  }

  async begin(diskMiB: number): Promise<void> {
    const words = ['dev', 'up', '--no-ports', '--nodes', String(this.nodes.length), '--disk', String(diskMiB)];
    const { code, stderr } = await execute(this.#program, [...words, '--dir', this.lab.dir], { timeoutMs: healingMs });
    if (code !== 0) throw new Error(`no cluster: ${stderr}`);
  }

  async install(applications: readonly Application[]): Promise<void> {
    const { bridgeFile } = new LabNetwork(this.lab.state.id);
    this.#registry = await startRegistry(this.lab, {
      netnsFile: bridgeFile,
      host: registryHost,
      dir: `${this.lab.dir}/registry`,
    });
    for (const image of applications.flatMap(({ images }) => images)) {
      const archive = `${this.lab.dir}/image.tar`;
      await writeDebianImages(archive, [image]);
      for (const name of image.names) await this.#registry.push(archive, name.includes('/') ? name : `library/${name}`);
    }
    const agent = { registryMirrors: { 'docker.io': [`http://${registryHost}`] } };
    for (const node of this.nodes) node.configure({ agent });
    await Promise.all(this.nodes.map((node) => node.stop()));
    await Promise.all(this.nodes.map((node) => node.start()));
    this.#keepDaemons();
    this.users = await Promise.all(applications.map((application) => install(this.lab, application, habits)));
  }

  /** Runs the service managers of all nodes. */
  #keepDaemons(): void {
    const timer = setInterval(() => void Promise.all(this.nodes.map((node) => node.keep())), keepingMs);
    this.#stopKeeping = () => clearInterval(timer);
  }

  async end(): Promise<void> {
    this.#stopKeeping?.();
    await Promise.allSettled(this.users.map((user) => user.stop()));
    await this.#registry?.stop();
  }

  /** Another available node on which to run commands. */
  another(...than: Node[]): Node {
    return this.nodes.find((node) => !than.includes(node)) as Node;
  }

  kubectl(...args: string[]): Promise<string> {
    return this.lab.ok(args);
  }

  /** Backs up the cluster's state, its key and all application volumes. */
  async save(on: Node): Promise<{ saved: string; volumes: number }> {
    const [saved = ''] = (await on.kontiki(['backup', 'create', this.snapshot])).split('\n');
    copyFileSync(pathsOf(on.config.dataDir).clusterKey, this.clusterKey);
    this.backups = [];
    for (const { site, application } of this.users) {
      const { ledger, volumes, hasReplicas: isReplica = false } = application.allocator as DataRecord;
      for (const { claim, holdsNumbers } of volumes) {
        const count = ledger.acknowledged.length;
        const file = `${this.safe}/${site.namespace}-${claim}.zst`;
        await on.kontiki(['volume', 'backup', 'create', claim, file, '--namespace', site.namespace]);
        this.backups.push({ namespace: site.namespace, claim, file, count, isReplica, ...(holdsNumbers ? { ledger } : {}) });
      }
    }
    return { saved: saved.replace(/^.*: /, ''), volumes: this.backups.length };
  }

  /** The volumes that `kontiki volume list` shows on a node's disk. */
  async volumesOf({ name }: Node): Promise<{ namespace: string; claim: string }[]> {
    const rows = JSON.parse(await (this.nodes[0] as Node).kontiki(['volume', 'list', '-o', 'json'])) as PrintedVolume[];
    return rows
      .filter(({ machine, claim }) => machine === name && claim !== null)
      .map((row) => {
        const [namespace = '', claim = ''] = (row.claim as string).split('/');
        return { namespace, claim };
      });
  }

  /**
   * Restores each PVC whose volume these nodes have lost from a backup, with the command that `kontiki why` suggests. A volume
   * whose data other replicas still hold starts empty. Fails if a loss is not reported.
   */
  async replaceVolumes(...lostOn: Node[]): Promise<string> {
    const lost = (await Promise.all(lostOn.map((node) => this.volumesOf(node)))).flat();
    const remarks: string[] = [];
    for (const { namespace, claim } of lost) {
      const command = await this.#importOf(namespace, claim);
      const others = this.backups.filter((one) => one.namespace === namespace && one.isReplica);
      const { file, ledger, count } = this.#backupOf(namespace, claim);
      if (others.some((other) => !lost.some((one) => one.namespace === namespace && one.claim === other.claim))) {
        await this.kubectl('delete', 'pvc', claim, '-n', namespace, '--wait=false', '--ignore-not-found');
        await this.kubectl('delete', 'pod', claim.replace(/^data-/, ''), '-n', namespace, '--wait=false', '--ignore-not-found');
        remarks.push(`${claim} begins anew`);
      } else {
        const lines = ledger?.giveUpAfter(count) ?? 0;
        await this.another().kontiki(command.replace('FILE', file).split(' '));
        remarks.push(`${claim} is as it was saved${lines ? `, without ${lines} lines` : ''}`);
      }
    }
    return remarks.join(', ');
  }

  #backupOf(namespace: string, claim: string): Backup {
    const backup = this.backups.find((one) => one.namespace === namespace && one.claim === claim);
    if (!backup) throw new Error(`nobody has saved ${namespace}/${claim}`);
    return backup;
  }

  /** The command that replaces a lost volume from a file. */
  #importOf(namespace: string, claim: string): Promise<string> {
    return this.lab.eventually(`kontiki why says that ${namespace}/${claim} is lost`, async () => {
      const whyOutput = await this.another().kontiki(['why', `pvc/${claim}`, '-n', namespace, '-o', 'json']);
      return /kontiki (volume import .+? FILE [^)]*)\)/.exec(whyOutput)?.[1];
    });
  }

  /** Resolves when a CronJob's Job that started after this call has completed. */
  async nightlyWork(): Promise<void> {
    const done = '{range .items[?(@.status.succeeded==1)]}{.metadata.name}{"\\n"}{end}';
    const jobs = async () => (await this.kubectl('get', 'jobs', '-A', '-o', `jsonpath=${done}`)).split('\n');
    const before = new Set(await jobs());
    await this.lab.eventually(
      "a CronJob's work",
      async () => ((await jobs()).filter((name) => !before.has(name)).length >= 2 ? true : undefined),
      healingMs,
    );
  }

  /** Resolves when all nodes and pods are ready, every application serves, and all acknowledged data exists. */
  async allIsWell(): Promise<void> {
    await this.lab.eventually('all nodes and pods ready', () => this.#health(), healingMs);
    await Promise.all(this.users.map((user) => user.succeeds(2)));
    await this.compareLedgers();
  }

  async compareLedgers(): Promise<void> {
    for (const { site, application } of this.users) {
      const { ledger, numbers } = application.allocator as DataRecord;
      await this.lab.eventually(
        `an answer of ${application.name}`,
        async () => {
          // Concurrent writers only add numbers.
          const acknowledged = [...ledger.acknowledged];
          const there = new Set(await numbers(site));
          const missing = acknowledged.filter((number) => !there.has(number));
          if (missing.length > 0)
            this.#lost = `${application.name} has lost ${missing.length} of ${acknowledged.length} lines: ${missing.join(', ')}`;
          return true;
        },
        healingMs,
      );
      if (this.#lost) throw new Error(this.#lost);
    }
  }
  #lost: string | undefined;

  async #health(): Promise<true> {
    const members = JSON.parse(await (this.nodes[0] as Node).kontiki(['member', 'list', '-o', 'json'])) as MemberView[];
    const names = members.map(({ name }) => name).sort();
    const expected = this.nodes.map(({ name }) => name).sort();
    if (names.join() !== expected.join()) throw new Error(`the members are ${names.join(', ')}`);
    const nodes = (JSON.parse(await this.kubectl('get', 'nodes', '-o', 'json')) as { items: Conditions[] }).items;
    const unavailable = nodes.filter((node) => !isReady(node) || node.spec?.unschedulable);
    if (nodes.length !== expected.length || unavailable.length > 0)
      throw new Error(`${nodes.length} nodes, not ready: ${unavailable.map(({ metadata }) => metadata.name)}`);
    const pods = (JSON.parse(await this.kubectl('get', 'pods', '-A', '-o', 'json')) as { items: Conditions[] }).items;
    const waiting = pods.filter(
      (pod) => !['Succeeded', 'Failed'].includes(pod.status?.phase ?? '') && (!isReady(pod) || pod.metadata.deletionTimestamp),
    );
    // CronJob pods come and go.
    const late = waiting.filter(({ metadata }) => !metadata.name.startsWith('nightly-dump'));
    if (late.length > 0) throw new Error(`not ready: ${late.map(({ metadata }) => `${metadata.namespace}/${metadata.name}`)}`);
    return true;
  }
}
