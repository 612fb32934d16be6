/** A StatefulSet that appends records to its volume with fsync, and logs the acknowledged ones outside the volume. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { type ListedVolume, leftBehind } from '../../../src/cli/volumes/left-volumes.ts';
import type { PersistentVolume } from '../../../src/machinery/kinds/kind-types.ts';
import type { PodSpec } from '../../../src/machinery/kinds/types.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { type ReplicaRecord, replicaRecordOf } from '../../../src/machinery/volumes/replica-record.ts';
import { replicasDir, volumesDir } from '../../../src/storage/local/stored-volumes.ts';
import { type Cluster, image, type Node } from './cluster.ts';

/** JSON output has the released keys. */
type PrintedVolume = Omit<ListedVolume, 'node'> & { machine: string };

const namespace = 'default';
/** The table is written once, and reaches into regions of the volume that the records never touch. */
const script = `
  if [ ! -s /notes/checksum ]; then
    dd if=/dev/urandom of=/data/table bs=1M count=24 conv=fsync && sync /data && md5sum /data/table > /notes/checksum || exit 1
  fi
  read run < /proc/sys/kernel/random/uuid
  while n=$((n + 1)); do
    echo "$NODE $run $n" >> /data/records && sync /data/records && echo "$NODE $run $n" >> /notes/acknowledged
    sleep 0.25
  done`;

export class Database {
  readonly claim: string;
  readonly pod: string;
  readonly #cluster: Cluster;
  readonly #name: string;
  readonly #nodes: readonly Node[];
  readonly #notes: string;
  /** The name of the PersistentVolume, which is also its handle. */
  #volume = '';

  /** The pod starts on the first of `nodes`. With one node the class is `local`, with two `mirrored`. */
  constructor(cluster: Cluster, name: string, ...nodes: Node[]) {
    this.#cluster = cluster;
    this.#name = name;
    this.#nodes = nodes;
    this.#notes = join(cluster.lab.notesDir, name);
    this.claim = `data-${name}-0`;
    this.pod = `${name}-0`;
  }

  async create(storage = '64Mi', edit?: (spec: PodSpec) => void): Promise<void> {
    const { lab } = this.#cluster;
    mkdirSync(this.#notes, { recursive: true });
    writeFileSync(join(this.#notes, 'acknowledged'), '');
    const statefulSet = this.#statefulSet(storage);
    edit?.(statefulSet.spec.template.spec);
    await lab.request((client) => client.create(r.statefulSets, statefulSet, { namespace }));
    assert.is(await this.writes(), this.#nodes[0]);
    const claim = await lab.request((client) => client.get(r.persistentVolumeClaims, this.claim, { namespace }));
    this.#volume = claim.spec?.volumeName ?? '';
    if (this.#nodes.length > 1) assert.equal((await this.inSync()).current, this.#nodes);
  }

  /** Resolves when the volume is no longer in use. */
  async stop(): Promise<void> {
    await this.#scale(0);
    await this.until('no writer', ({ writer }) => writer === undefined);
  }

  async start(): Promise<void> {
    await this.#scale(1);
    await this.writes();
  }

  get acknowledged(): string[] {
    return readFileSync(join(this.#notes, 'acknowledged'), 'utf8').split('\n').slice(0, -1);
  }

  /** Call only while the pod cannot write. */
  forgetLastRecord(): void {
    const lines = this.acknowledged.slice(0, -1).map((record) => `${record}\n`);
    writeFileSync(join(this.#notes, 'acknowledged'), lines.join(''));
  }

  /** Resolves when `count` more records were acknowledged, on the node `on` if given. Returns the node of the last one. */
  writes(count = 3, on?: Node): Promise<string> {
    const before = this.acknowledged.length;
    return this.#eventually(`${count} more records`, async () => {
      const writers = this.acknowledged.slice(before).map((record) => record.split(' ')[0]);
      return writers.filter((node) => on === undefined || node === on).length >= count ? writers.at(-1) : undefined;
    });
  }

  /** The acknowledged records that the running pod does not find. */
  async missing(): Promise<string[]> {
    const { acknowledged } = this;
    const found = new Set((await this.exec('cat', '/data/records')).split('\n'));
    return acknowledged.filter((record) => !found.has(record));
  }

  /** Waits until the pod writes, and checks that it has all of its data. */
  async assertIntact(): Promise<void> {
    await this.writes();
    assert.is((await this.missing()).length, 0, `${this.claim} has lost acknowledged records`);
    assert.is(await this.exec('md5sum', '/data/table'), readFileSync(join(this.#notes, 'checksum'), 'utf8'));
  }

  /** Stops the pod, and compares the files of the replicas. */
  async assertEqualReplicas(): Promise<void> {
    await this.inSync();
    await this.stop();
    const { current } = await this.until('an idle volume in sync', (copies) => !copies.writer && copies.current.length === 2);
    execFileSync(
      'cmp',
      current.map((node) => this.replica(node as Node)),
    );
  }

  volume(): Promise<PersistentVolume> {
    return this.#cluster.lab.request((client) => client.get(r.persistentVolumes, this.#volume));
  }

  /** Resolves with the volume's record of replicas as soon as it satisfies `holds`. */
  until(what: string, holds: (copies: ReplicaRecord) => boolean, timeoutMs?: number): Promise<ReplicaRecord> {
    const probe = async () => {
      const copies = replicaRecordOf(await this.volume());
      return copies && holds(copies) ? copies : undefined;
    };
    return this.#eventually(what, probe, timeoutMs);
  }

  inSync(): Promise<ReplicaRecord> {
    return this.until('two replicas in sync', ({ current, unverified }) => current.length === 2 && !unverified);
  }

  /** Resolves when the PVC has an Event with this reason. */
  async event(reason: string): Promise<void> {
    await this.#eventually(`the Event ${reason}`, async () => {
      const { items } = await this.#cluster.lab.request((client) => client.list(r.events, { namespace }));
      return items.find((event) => event.reason === reason && event.involvedObject?.name === this.claim);
    });
  }

  replica(node: Node): string {
    return this.#cluster.dataPath(node, 'agent', replicasDir, `${this.#volume}.ext4`);
  }

  /** Copies the replica's files as a disk image of the node would have them. Returns a function that restores them. */
  takeImage(node: Node): () => void {
    // In this order, the state claims no more than the data has, and the marks cover all of the data.
    const files = ['.json', '', '.marks'].map((suffix) => this.replica(node) + suffix);
    const contents = files.map((file) => readFileSync(file));
    return () => {
      for (const [index, file] of files.entries()) {
        rmSync(file);
        writeFileSync(file, contents[index]!, { mode: 0o600 });
      }
    };
  }

  /** Waits for an orphaned replica on this node that `volume list` shows, and returns the records in it. */
  async orphanedRecords(node: Node): Promise<string[]> {
    const directory = this.#cluster.dataPath(node, 'agent', volumesDir);
    const isOrphan = (name: string) => name.startsWith(`${this.#volume}-orphan-`);
    const file = await this.#eventually(`an orphan on ${node}`, async () => readdirSync(directory).find(isOrphan));
    const listed = JSON.parse(await this.#cluster.kontiki('volume', 'list', '-o', 'json')) as PrintedVolume[];
    const { machine, phase } = listed.find(({ volume }) => isOrphan(volume)) ?? {};
    assert.equal([machine, phase], [node, leftBehind]);
    // The last records may be only in the journal, which is replayed in a copy.
    const copy = join(this.#cluster.lab.dir, 'orphan');
    execFileSync('cp', [join(directory, file), copy]);
    execFileSync('e2fsck', ['-p', '-E', 'journal_only', copy]);
    return execFileSync('debugfs', ['-R', 'cat /records', copy], { encoding: 'utf8', stdio: 'pipe' }).split('\n');
  }

  /** A failure shows the replica record and the output of `kontiki why` for the pod. */
  async #eventually<T>(what: string, probe: () => Promise<T | undefined>, timeoutMs?: number): Promise<T> {
    try {
      return await this.#cluster.lab.eventually(`${this.#name}: ${what}`, probe, timeoutMs);
    } catch (error) {
      const { stdout } = await this.#cluster.attempt('why', `pod/${this.pod}`);
      const record = await this.volume().then(replicaRecordOf, String);
      throw new Error(`${error}\n${JSON.stringify(record)}\n${stdout}`);
    }
  }

  /** Retried because the pod's status reaches the API later than its first records reach the notes. */
  exec(...command: string[]): Promise<string> {
    return this.#eventually(command.join(' '), () => this.#cluster.lab.ok(['exec', this.pod, '--', ...command]));
  }

  async #scale(replicas: number): Promise<void> {
    await this.#cluster.lab.request((client) =>
      client.patch(r.statefulSets, this.#name, 'merge', { spec: { replicas } }, { namespace }),
    );
  }

  #statefulSet(storage: string) {
    const labels = { app: this.#name };
    const on = (values: readonly Node[]) => ({
      matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'In', values: [...values] }],
    });
    const nodeAffinity = {
      requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [on(this.#nodes)] },
      preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, preference: on(this.#nodes.slice(0, 1)) }],
    };
    const container = {
      ...{ name: 'database', image, imagePullPolicy: 'Never', command: ['sh', '-c', script] },
      env: [{ name: 'NODE', valueFrom: { fieldRef: { fieldPath: 'spec.nodeName' } } }],
      volumeMounts: ['data', 'notes'].map((name) => ({ name, mountPath: `/${name}` })),
    };
    const volumes = [{ name: 'notes', hostPath: { path: this.#notes } }];
    const storageClassName = this.#nodes.length > 1 ? 'mirrored' : 'local';
    const claim = { storageClassName, accessModes: ['ReadWriteOnce'], resources: { requests: { storage } } };
    return {
      metadata: { name: this.#name },
      spec: {
        selector: { matchLabels: labels },
        template: {
          metadata: { labels },
          spec: { terminationGracePeriodSeconds: 0, affinity: { nodeAffinity }, containers: [container], volumes },
        },
        volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: claim }],
      },
    };
  }
}
