/**
 * Peers are killed, partitioned and restarted under write load. After each fault no acknowledged write is lost, and the workloads
 * run again.
 */
import type { Test } from 'uvu';
import * as assert from 'uvu/assert';
import { delay, systemClock } from '../../../src/lib/time/clock.ts';
import type { Pod } from '../../../src/machinery/kinds/types.ts';
import { configMaps, events, pods } from '../../../src/machinery/resources/resources.ts';
import { StatusError } from '../../../src/machinery/values/status.ts';
import type { Lab } from '../../support/lab.ts';
import { NodeOutage } from './absence.ts';
import { colourAt, damageSettings, goodColour, wrongColour } from './settings.ts';

const everyone = ['1', '2', '3'];

/** The loads still running: after a failure they would keep this process alive. */
const loads = new Set<WriteLoad>();

/** Several clients that create ConfigMaps until stopped, and record which were acknowledged. */
class WriteLoad {
  readonly acknowledged = new Map<string, string>();
  readonly #lab: Lab;
  readonly #client: ReturnType<Lab['client']>;
  readonly #stop = new AbortController();
  readonly #writers: Promise<void>[];
  readonly #prefix: string;
  #failures = 0;
  #pauseMs = 0;

  constructor(lab: Lab, prefix: string, writers = 8) {
    loads.add(this);
    this.#lab = lab;
    this.#client = lab.client();
    this.#prefix = prefix;
    this.#writers = Array.from({ length: writers }, (_, writer) => this.#write(writer));
  }

  async #write(writer: number): Promise<void> {
    for (let number = 0; !this.#stop.signal.aborted; number++) {
      const name = `${this.#prefix}-${writer}-${number}`;
      const value = `${name}-${Math.imul(number, 2_654_435_761) >>> 0}`;
      try {
        await this.#client.create(
          configMaps,
          { metadata: { name }, data: { value } },
          { namespace: 'default', signal: AbortSignal.timeout(20_000) },
        );
        this.acknowledged.set(name, value);
      } catch (error) {
        // Unacknowledged: may or may not be there. Anything but unavailability would be a defect.
        if (error instanceof StatusError && ![409, 500, 503, 504].includes(error.code)) throw error;
        this.#failures += 1;
      }
      if (this.#pauseMs > 0) await delay(systemClock, this.#pauseMs);
    }
  }

  /** Slows the writers once they have recovered from a fault, to free the CPU. */
  ease(): void {
    this.#pauseMs = 50;
  }

  /** Resolves when at least `count` more writes were acknowledged than now. */
  async progress(count: number): Promise<void> {
    const target = this.acknowledged.size + count;
    await this.#lab.eventually(`${count} more writes (${this.acknowledged.size} so far, ${this.#failures} failed)`, async () =>
      this.acknowledged.size >= target ? true : undefined,
    );
  }

  async stop(): Promise<void> {
    loads.delete(this);
    this.#stop.abort();
    await Promise.all(this.#writers);
    this.#client.close();
  }

  /** Every acknowledged write is there, with its value, as every peer sees it. */
  async verify(): Promise<void> {
    for (const peer of [1, 2, 3]) {
      // A peer that was partitioned or restarted may not have reconnected yet.
      const { items } = await this.#lab.eventually(`an answer of peer ${peer}`, () =>
        this.#lab.request((client) => client.list(configMaps, { namespace: 'default' }), peer),
      );
      const found = new Map(items.map((item) => [item.metadata.name, item.data?.value]));
      const lost = [...this.acknowledged].filter(([name, value]) => found.get(name) !== value).map(([name]) => name);
      assert.equal(lost, [], `peer ${peer} lost acknowledged writes`);
    }
  }
}

/** Tests for a three-node cluster with the image busybox:1 and a ConfigMap `settings` created a while ago. They leave it healthy. */
export function addFaultTests(test: Test, lab: Lab): void {
  const running = async (): Promise<Pod[]> => {
    const { items } = await lab.request((client) => client.list(pods, { namespace: 'default', labelSelector: 'app=steady' }));
    return items.filter(
      (pod) =>
        !pod.metadata.deletionTimestamp && pod.status?.conditions?.some((one) => one.type === 'Ready' && one.status === 'True'),
    );
  };

  const allRun = (excluding?: number) =>
    lab.eventually('three pods that run', async () => {
      const pods = await running();
      const fine = pods.length === 3 && pods.every((pod) => pod.spec?.nodeName !== `peer-${excluding}`);
      return fine ? true : undefined;
    });

  test('three pods run before the blows', async () => {
    await lab.ok(['create', 'deployment', 'steady', '--image=busybox:1', '--replicas=3', '--', 'sleep', '100000']);
    await lab.ok(['patch', 'deployment', 'steady', '-p', '{"spec":{"template":{"spec":{"terminationGracePeriodSeconds":0}}}}']);
    await allRun();
  });

  test.after(async () => {
    for (const load of loads) await load.stop();
  });

  let killed: NodeOutage;
  let written: WriteLoad;

  test('kill -9 of the leader under load: its successor declares it dead, writes continue, its pods run elsewhere', async () => {
    written = new WriteLoad(lab, 'kill');
    await written.progress(50);
    killed = await NodeOutage.begin(lab, await lab.leader());
    await written.progress(50);
    written.ease();
    await killed.isFound();
    await allRun(killed.peer);
    assert.match(await lab.ok(['get', 'node', `peer-${killed.peer}`]), 'NotReady');
  });

  test('it comes back with a difference that only the others can see: found by comparison, repaired, and no write is lost', async () => {
    const { peer } = killed;
    const divergences = () => lab.logged(peer, 'StateDiverged').length;
    const repairsOfOthers = () =>
      [1, 2, 3].filter((each) => each !== peer).map((each) => lab.logged(each, 'StateCorrupt').length);
    const before = { divergences: divergences(), repairsOfOthers: repairsOfOthers() };
    const isFound = () => divergences() > before.divergences;
    await damageSettings(lab, peer, true);
    await lab.startPeer(String(peer));
    const colour = await colourAt(lab, peer).catch(String);
    assert.ok(colour === wrongColour || isFound(), colour);
    await written.progress(20);
    // The writers continue past the next index at which all peers record their hash.
    await lab.eventually('the comparison', async () => isFound() || undefined);
    await lab.eventually('its colour', async () => (await colourAt(lab, peer)) === goodColour || undefined);
    await written.stop();
    assert.equal(repairsOfOthers(), before.repairsOfOthers);
    // From then on it matches the others: new writes reach it too.
    await lab.ok(['patch', 'configmap', 'settings', '-p', '{"data":{"colour":"ultramarine"}}']);
    await lab.eventually('the new colour', async () => (await colourAt(lab, peer)) === 'ultramarine' || undefined);
    await killed.isOver();
    await written.verify();
  });

  test('a partitioned leader: the majority continues, its agent loses the lease, and the healed peer catches up', async () => {
    const load = new WriteLoad(lab, 'cut');
    await load.progress(50);
    const leader = await lab.leader();
    const name = `peer-${leader}`;
    const losses = () => lab.logged(leader, 'NodeLeaseLost').length;
    const lossesBefore = losses();
    await lab.dev('cut', String(leader));
    await lab.eventually('another leader', async () =>
      (await lab.status()).find((peer) => peer.role === 'leader' && peer.name !== name),
    );
    await load.progress(50);
    load.ease();
    await lab.eventually('the loss of the lease', async () => losses() > lossesBefore || undefined);
    await lab.dev('heal');
    await load.progress(20);
    await load.stop();
    await lab.ok(['wait', '--for=condition=Ready', `node/${name}`, '--timeout=180s']);
    await lab.eventually('an Event about the regained lease', async () => {
      const fieldSelector = `reason=NodeLeaseRegained,involvedObject.name=${name}`;
      return (await lab.request((client) => client.list(events, { fieldSelector }))).items[0];
    });
    await load.verify();
    await allRun();
  });

  test('all peers killed at once and started again: no acknowledged write is lost, pods run', async () => {
    const load = new WriteLoad(lab, 'all');
    await load.progress(50);
    await Promise.all(everyone.map((peer) => lab.dev('kill', peer)));
    await load.stop();
    await Promise.all(everyone.map((peer) => lab.startPeer(peer)));
    await lab.leader();
    await load.verify();
    await lab.ok(['wait', '--for=condition=Ready', 'node', '--all', '--timeout=180s']);
    await allRun();
  });
}
