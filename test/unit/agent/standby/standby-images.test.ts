/** How a node fetches standby images: with whose credentials, in which space, and after whose pulls. */
import * as assert from 'uvu/assert';
import { StandbyImages } from '../../../../src/agent/standby/standby-images.ts';
import { type Image, type Keyring, StandbySpace } from '../../../../src/images/index.ts';
import { abortable } from '../../../../src/lib/async/deferred.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import type { Secret } from '../../../../src/machinery/kinds/types.ts';
import { shareDisk } from '../../../../src/machinery/nodes/disk-shares.ts';
import type { StandbyImage } from '../../../../src/machinery/pods/standby-images.ts';
import { installedAgentOptions } from '../../../support/installed-defaults.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';

const gib = 2 ** 30;
const capacityBytes = 100 * gib;
const policy = installedAgentOptions();
const floors = shareDisk(capacityBytes, policy);
const db = 'registry.example/db:1';

const userOf = (keyring: Keyring | undefined) => keyring?.get('registry.example')?.[0]?.username ?? 'anonymous';
const secretOf = (username: string) =>
  ({
    metadata: { name: username },
    data: { '.dockerconfigjson': btoa(JSON.stringify({ auths: { 'registry.example': { username, password: 'p' } } })) },
  }) as unknown as Secret;

const wanted = (reference: string, more: Partial<StandbyImage> = {}): StandbyImage => ({
  ...{ key: reference, namespace: 'shop', reference, policy: 'IfNotPresent', secrets: [], sizeBytes: gib },
  ...{ requiredDigest: undefined, runningDigest: undefined, ...more },
});

async function withNode(run: (node: Node) => Promise<void>): Promise<void> {
  const node = new Node();
  node.standby.start();
  await run(node).finally(() => node.standby.stop());
}

class Node {
  readonly clock = new ManualClock();
  /** The users who have pulled each image. */
  readonly stored = new Map<string, string[]>();
  readonly log: string[] = [];
  availableBytes = capacityBytes;
  /** What unused images take. */
  cacheBytes = 0;
  /** Pulls wait for it. */
  download: Promise<void> = Promise.resolve();

  readonly standby = new StandbyImages({
    images: {
      find: async (id) => (this.stored.has(id) ? ({ id, digests: [] } as unknown as Image) : undefined),
      isOpenTo: ({ id }, _reference, keyring) => this.stored.get(id)!.includes(userOf(keyring)),
      pull: (reference, keyring, signal) => this.#pull(reference, userOf(keyring), signal),
      progress: (reference) => ({ arrivedBytes: reference === 'stuck' ? 0 : 1, totalBytes: 2 }),
      removeLeftovers: async () => this.log.push('clean up'),
    },
    space: new StandbySpace({
      disk: async () => ({ capacityBytes, availableBytes: this.availableBytes }),
      makeRoom: async (bytes) => {
        if (bytes <= this.cacheBytes) this.availableBytes += bytes;
      },
      policy,
    }),
    onFetched() {},
    clock: this.clock,
    logger: silentLogger,
  });

  /** The states some time after the list has arrived. */
  async keep(...list: StandbyImage[]): Promise<string> {
    await this.standby.keep(list);
    await this.clock.advance(2_000);
    return Object.values(await this.standby.keep(list))
      .map(({ state }) => state)
      .join(' ');
  }

  /** Returns the function that lets the pulls finish. */
  holdDownloads(): () => void {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.download = promise;
    return resolve;
  }

  async #pull(reference: string, user: string, signal: AbortSignal): Promise<Image> {
    this.log.push(`pull ${reference}`);
    await abortable(this.download, signal).catch((error: unknown) => {
      this.log.push('abort');
      throw error;
    });
    if (user === 'mallory') throw new Error('access denied');
    this.stored.getOrInsert(reference, []).push(user);
    return { id: reference } as Image;
  }
}

test('an image is ready only for a pod whose own credentials have pulled it', () =>
  withNode(async (node) => {
    const of = (user: string) => wanted(db, { key: user, namespace: user, secrets: [secretOf(user)] });
    assert.is(await node.keep(of('ann'), of('mallory')), 'ready failed');
    assert.equal(node.stored.get(db), ['ann']);
    assert.equal([node.standby.isKeptFor('ann', db), node.standby.isKeptFor('mallory', db)], [true, false]);
    assert.is(node.log.length, 2, 'the failure backs off');
  }));

test("neither another namespace's imported image nor one with the policy Never is fetched", () =>
  withNode(async (node) => {
    const [own, foreign] = ['kontiki.internal/shop/db:1', 'kontiki.internal/bank/db:1'];
    node.stored.set(foreign, ['anonymous']);
    assert.is(await node.keep(wanted(own), wanted(foreign), wanted(db, { policy: 'Never' })), 'ready failed failed');
    assert.equal(node.log, [`pull ${own}`]);
  }));

test('with a moved tag, the image that the pod runs is kept too, unless it is of another repository', () =>
  withNode(async (node) => {
    const [running, other] = ['db', 'other'].map((name) => `registry.example/${name}@sha256:${'1'.repeat(64)}`);
    const list = [wanted(db, { runningDigest: running }), wanted(db, { key: 'other', runningDigest: other })];
    assert.is(await node.keep(...list), 'ready ready');
    assert.equal([...node.stored.keys()], [db, running]);
    assert.ok(node.standby.keeps(running!));
  }));

test('an image stays kept through a failover, is fetched again after its removal, and is released at last', () =>
  withNode(async (node) => {
    await node.keep(wanted(db));
    node.stored.clear();
    assert.is(await node.keep(wanted(db)), 'ready');
    assert.is(node.log.length, 2);

    await node.keep();
    assert.ok(node.standby.keeps(db));
    assert.equal(node.standby.namespacesOf(db), [wanted(db).namespace]);
    await node.clock.advance(3 * 60_000);
    assert.not(node.standby.keeps(db));
  }));

test('no fetch starts that would reach a floor of the disk, unless unused images make room', () =>
  withNode(async (node) => {
    assert.ok(floors.trash > floors.imageCache && floors.imageCache > floors.pressure);
    node.availableBytes = floors.trash + gib - 1;
    assert.is(await node.keep(wanted(db)), 'failed');
    assert.equal(node.log, []);

    node.cacheBytes = 1;
    await node.clock.advance(10_000);
    assert.is(await node.keep(wanted(db)), 'ready');
  }));

test('a fetch stops and removes its layers when the disk fills up meanwhile', () =>
  withNode(async (node) => {
    node.holdDownloads();
    assert.is(await node.keep(wanted(db)), 'pending');
    node.availableBytes = floors.trash - 1;
    assert.is(await node.keep(wanted(db)), 'failed');
    assert.equal(node.log.toSorted(), ['abort', 'clean up', `pull ${db}`]);
  }));

test("one fetch runs at a time, and pauses for a pod's download of another image", () =>
  withNode(async (node) => {
    const finish = node.holdDownloads();
    const list = [wanted(db), wanted('next:1')];
    const during = async (reference: string) => {
      const pulling = Promise.withResolvers<void>();
      void node.standby.yieldTo(reference, pulling.promise);
      await node.keep(...list);
      pulling.resolve();
      return node.log.splice(0);
    };
    await node.keep(...list);
    assert.equal(await during(db), [`pull ${db}`]);
    assert.equal(await during('stuck'), []);
    assert.equal(await during('web:1'), ['abort']);

    finish();
    assert.is(await node.keep(...list), 'ready ready');
  }));

test.run();
