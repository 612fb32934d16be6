/** A node fetches a new binary from the node that stores it, and installs it only if it is intact and runs. */
import { hash } from 'node:crypto';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { upgradeSettings } from '../../../../src/api/admission/settings/upgrade-settings.ts';
import { BinaryStore, headOf } from '../../../../src/cluster/upgrade/linux/binary-store.ts';
import { spaceProblemOf } from '../../../../src/cluster/upgrade/linux/node-space.ts';
import { InstalledBinary } from '../../../../src/cluster/upgrade/linux/own-program.ts';
import { NodeUpgrade, type NodeUpgradeOptions } from '../../../../src/cluster/upgrade/node.ts';
import { upgradeRecord } from '../../../../src/cluster/upgrade/record.ts';
import { previousRefusal } from '../../../../src/cluster/upgrade/rollback-check.ts';
import { succeeds } from '../../../../src/lib/async/promises.ts';
import { errorCode } from '../../../../src/lib/errors.ts';
import { createLogger } from '../../../../src/lib/logging/logger.ts';
import { systemClock } from '../../../../src/lib/time/clock.ts';
import { version as ownVersion } from '../../../../src/lib/version.ts';
import type { ProgramFacts } from '../../../../src/records/cluster-records.ts';
import type { UpgradeSpec } from '../../../../src/rpc/messages/upgrade.ts';
import { installedConfig } from '../../../support/installed-defaults.ts';
import { suite } from '../../../support/uvu.ts';
import { storeOfOne } from '../state/single-node-store.ts';

const test = suite('upgrade of a node');
const dir = mkdtempSync(join(tmpdir(), 'kontiki-upgrade-'));
test.after(() => rmSync(dir, { recursive: true }));

const architecture = process.arch === 'arm64' ? 'arm64' : 'amd64';
const { signal } = new AbortController();
const programOf = (version: string, code = `echo ${version}`) =>
  Buffer.from(
    `#!/bin/sh\n# Kontiki ${version} for ${architecture}: a script\n${code}\nexit\nA=1 KONTIKI_BUILD=${version}-b exec it\n`,
  );

async function kept(content: Buffer) {
  const files = new BinaryStore(mkdtempSync(join(dir, 'kept-')), systemClock);
  const sha256 = hash('sha256', content);
  const half = content.length >> 1;
  const add = (from: number, to?: number) => files.add({ sha256, from, data: content.subarray(from, to).toString('base64') });
  assert.equal(
    [await add(0, half), await add(0, half), await add(half), await add(0)],
    [half, half, content.length, content.length],
  );
  return { files, sha256 };
}

/** `there`: a node that is already running. */
async function node(
  content: Buffer,
  fileOverrides?: Partial<UpgradeSpec['files']['amd64']>,
  there?: { binaryPath: string; build: string } & Pick<NodeUpgradeOptions, 'tryPod' | 'settings' | 'spaceProblem'>,
  /** Which request for the upgrade spec gets no reply. */
  silentAt = -1,
) {
  const { files, sha256 } = await kept(content);
  const { version, architecture: _own, ...file } = await files.finish(sha256);
  const binaryPath = there?.binaryPath ?? join(mkdtempSync(join(dir, 'machine-')), 'kontiki');
  if (!there) writeFileSync(binaryPath, programOf('1'), { mode: 0o755 });
  const order: UpgradeSpec = {
    id: 'o',
    version,
    files: { [architecture]: { ...file, ...fileOverrides } },
    holder: 'h',
    to: 'new',
    turn: 'me',
    changed: ['me'],
  };
  const seen: { facts?: ProgramFacts; restarts: number; fetches: number } = { restarts: 0, fetches: 0 };
  let requests = 0;
  const part = new NodeUpgrade({
    id: 'me',
    tryPod: there?.tryPod,
    settings: there?.settings,
    spaceProblem: there?.spaceProblem,
    program: new InstalledBinary(
      { KONTIKI_FILE: binaryPath, KONTIKI_BUILD: there?.build ?? '1-b', KONTIKI_SERVICE: 'runit' },
      'file:///x',
    ),
    channel: {
      async order() {
        if (requests++ === silentAt) throw new Error('no quorum');
        return order;
      },
      async download(_holder, { from }) {
        const first = seen.fetches++ === 0;
        const all = files.read(sha256, from, signal);
        return first ? cutOff(all) : all;
      },
      async report(facts) {
        seen.facts = facts;
      },
    },
    restart: () => void seen.restarts++,
    clock: { ...systemClock, setTimer: (_ms, callback) => systemClock.setTimer(0, callback) },
    logger: createLogger('test', 'fatal' as 'error'),
  });
  return { part, seen, binaryPath, order };
}

async function* cutOff(all: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  for await (const chunk of all) {
    yield chunk.subarray(0, 10);
    throw new Error('the connection broke');
  }
}

test('it goes on where the connection broke, puts the program on trial and restarts once', async () => {
  const { part, seen, binaryPath } = await node(programOf('2'));
  await part.reconcile(signal);
  await part.reconcile(signal);
  assert.equal([seen.restarts, seen.fetches, seen.facts], [1, 2, undefined]);
  assert.equal(readFileSync(`${binaryPath}.next`), programOf('2'));
  assert.equal(readFileSync(`${binaryPath}.old`), programOf('1'));
  // The script waits in the background for a while; without this file it does nothing then.
  rmSync(`${binaryPath}.starts`, { force: true });
});

test('a temporarily unavailable cluster is not blamed on the binary, which is not fetched again', async () => {
  const { part, seen, binaryPath } = await node(programOf('2'), undefined, undefined, 1);
  await part.reconcile(signal).then(
    () => assert.unreachable(),
    (error: Error) => assert.is(error.message, 'no quorum'),
  );
  assert.equal([seen.facts, seen.restarts, readFileSync(binaryPath, 'utf8')], [undefined, 0, String(programOf('1'))]);
  const { fetches } = seen;
  await part.reconcile(signal);
  assert.equal([seen.fetches, seen.restarts], [fetches, 1]);
});

test('a version on trial is confirmed when its turn is over, or there is another order', async () => {
  for (const change of [{ turn: undefined }, { id: 'next', turn: undefined, changed: [] }]) {
    const { part, binaryPath, order } = await node(programOf('2'));
    await part.reconcile(signal);
    const start = () => writeFileSync(`${binaryPath}.starts`, 'a start\n');
    start();
    const now = await node(programOf('2'), undefined, { binaryPath, build: '2-b' });
    await now.part.reconcile(signal);
    assert.ok(existsSync(`${binaryPath}.starts`), 'it is still its turn');
    Object.assign(now.order, change);
    await now.part.reconcile(signal);
    assert.equal(readFileSync(binaryPath), programOf('2'));
    assert.equal([existsSync(`${binaryPath}.starts`), now.seen.restarts, order.id], [false, 0, 'o']);
  }
});

test('what is damaged, or does not run here, is refused, and the daemon runs on', async () => {
  for (const [content, fileOverrides, why] of [
    [programOf('2'), { sha256: 'f'.repeat(64) }, /checksum mismatch/],
    [programOf('2', 'echo this node has no space >&2; exit 1'), {}, /no space/],
    [programOf('2', 'echo 3'), {}, /the binary reports 3/],
  ] as const) {
    const { part, seen, binaryPath } = await node(content, fileOverrides);
    await part.reconcile(signal);
    assert.is(seen.restarts, 0);
    assert.equal([seen.facts?.failed?.order, seen.facts?.failed?.what], ['o', 'refused']);
    assert.match(seen.facts?.failed?.detail ?? '', why);
    assert.equal(readFileSync(binaryPath), programOf('1'));
    await part.reconcile(signal);
    assert.is(seen.fetches, 2, 'it does not try again');
  }
});

test('a download that fails for good leaves no file', async () => {
  const content = programOf('2');
  const { part, seen, binaryPath } = await node(content, { bytes: content.length + 1 });
  await part.reconcile(signal);
  assert.match(seen.facts?.failed?.detail ?? '', /incomplete download/);
  assert.not(existsSync(`${binaryPath}.next`));
});

test('an upload that fills the disk leaves no file', async () => {
  const directory = mkdtempSync(join(dir, 'full-'));
  const sha256 = 'a'.repeat(64);
  symlinkSync('/dev/full', join(directory, `${sha256}.part`));

  const error = await new BinaryStore(directory, systemClock).add({ sha256, from: 0, data: 'AAAA' }).catch((cause) => cause);
  assert.equal([error.code, readdirSync(directory)], ['UpgradeRefused', []]);
});

/** A node that has just restarted with version 2. */
async function onTrial(options: Pick<NodeUpgradeOptions, 'tryPod' | 'settings'>) {
  const { part, binaryPath } = await node(programOf('2'));
  await part.reconcile(signal);
  writeFileSync(`${binaryPath}.starts`, 'a start\n');

  const factsOf = (build: string) =>
    new InstalledBinary({ KONTIKI_FILE: binaryPath, KONTIKI_BUILD: build, KONTIKI_SERVICE: 'runit' }).facts;
  return { ...(await node(programOf('2'), undefined, { binaryPath, build: '2-b', ...options })), factsOf };
}

test('the new build is reported only after a pod has started', async () => {
  const pod = Promise.withResolvers<undefined>();
  const { part, seen, factsOf } = await onTrial({ tryPod: () => pod.promise });
  await part.reconcile(signal);
  assert.equal([factsOf('2-b').build, seen.facts], [undefined, undefined]);

  pod.resolve(undefined);
  await part.reconcile(signal);
  assert.equal([factsOf('2-b').build, seen.facts?.build], ['2-b', '2-b']);
});

test('if no pod starts, the previous version returns and reports why', async () => {
  const { part, seen, binaryPath, factsOf } = await onTrial({ tryPod: async () => 'no overlay' });
  await part.reconcile(signal);
  await part.reconcile(signal);

  assert.equal([seen.restarts, readFileSync(binaryPath)], [1, programOf('1')]);
  assert.match(factsOf('1-b').failed?.detail ?? '', 'no overlay');
});

test('a rollback does not wait for the trial pod', async () => {
  const { part, seen, binaryPath, order } = await onTrial({ tryPod: () => new Promise(() => {}) });
  await part.reconcile(signal);
  order.to = 'old';
  await part.reconcile(signal);

  assert.equal([seen.restarts, readFileSync(binaryPath)], [1, programOf('1')]);
});

test('the previous binary is asked about the settings, and does not return while it refuses the configuration', async () => {
  const { part, seen, binaryPath, order } = await onTrial({ settings: () => ({ newSetting: 1 }) });
  writeFileSync(`${binaryPath}.old`, programOf('1.3.0', 'echo 1.3.0; [ "$1" != config ] || ! grep new "$3" >&2'));
  order.rollbackCheck = 'first';
  await part.reconcile(signal);
  assert.equal(seen.facts?.rollback, { check: 'first', version: '1.3.0', problem: '{"newSetting":1}' });

  process.env.KONTIKI_CONFIG = `${binaryPath}.yaml`;
  writeFileSync(process.env.KONTIKI_CONFIG, 'newKey: 1');
  Object.assign(order, { to: 'old', force: true });
  await part.reconcile(signal).finally(() => delete process.env.KONTIKI_CONFIG);
  assert.equal([seen.restarts, seen.facts?.failed], [0, { order: 'o', what: 'stuck', detail: 'newKey: 1' }]);
});

test('nothing happens without its turn', async () => {
  const { part, seen, binaryPath, order } = await node(programOf('2'));
  order.turn = 'other';
  await part.reconcile(signal);
  assert.equal([seen.fetches, existsSync(`${binaryPath}.next`)], [0, false]);
});

test('another file is no program of Kontiki, and a damaged one is refused', async () => {
  const { files, sha256 } = await kept(Buffer.from('#!/bin/sh\necho something else\n'));
  const refused = (name: string) =>
    files.finish(name).then(
      () => '',
      ({ message }: Error) => message,
    );
  assert.match(await refused(sha256), /not a Kontiki release binary/);
  const name = 'a'.repeat(64);
  await files.add({ sha256: name, from: 0, data: 'AAAA' });
  assert.match(await refused(name), /checksum mismatch/);
  assert.match(await refused(name), /was not uploaded/);
  assert.match(await refused('../../etc/passwd'), /SHA-256/);
  const script = readFileSync('scripts/package/unpack.sh', 'utf8');
  const values: Record<string, string> = { VERSION: '1', ARCHITECTURE: 'arm64', NAME: '1-abc' };
  const head = script.replace(/@([A-Z_]+)@/g, (_, key: string) => values[key] ?? '0');
  assert.equal(headOf(head), { version: '1', architecture: 'arm64', build: '1-abc' });
});

const refusingNewKeys = programOf('1.3.0', 'echo 1.3.0; [ "$1" != config ] || ! grep new "$3" >&2');
const settings = () => ({ newSetting: 1 });

test('an older binary that refuses the settings is installed only by force', async () => {
  for (const force of [undefined, true] as const) {
    const { binaryPath } = await node(programOf('2'));
    const { part, seen, order } = await node(refusingNewKeys, undefined, { binaryPath, build: '2-b', settings });
    order.force = force;
    await part.reconcile(signal);

    assert.equal([seen.restarts, seen.facts?.failed?.detail], force ? [1, undefined] : [0, '{"newSetting":1}']);
  }
});

test('a binary that is older than 1.3.0 is not even downloaded', async () => {
  const { part, seen, order } = await node(programOf('1.2.0'));
  order.force = true;
  await part.reconcile(signal);
  assert.equal([seen.facts?.failed?.what, seen.fetches, seen.restarts], ['refused', 0, 0]);
});

test('only a forced rollback returns to a binary that refuses the settings', async () => {
  for (const force of [undefined, true] as const) {
    const { part, seen, binaryPath, order } = await onTrial({ settings });
    writeFileSync(`${binaryPath}.old`, refusingNewKeys);
    Object.assign(order, { to: 'old', force });
    await part.reconcile(signal);

    assert.equal([seen.restarts, seen.facts?.failed?.what], force ? [1, undefined] : [0, 'stuck']);
  }
});

test('until the upgrade ends, the settings take no key that the previous binary refuses', async () => {
  const { binaryPath, order } = await onTrial({});
  writeFileSync(`${binaryPath}.old`, refusingNewKeys);
  const program = new InstalledBinary({ KONTIKI_FILE: binaryPath, KONTIKI_BUILD: '2-b', KONTIKI_SERVICE: 'runit' });
  const { store } = await storeOfOne();
  const plugin = upgradeSettings((spec) => previousRefusal(store, program, spec));
  const isAdmitted = (spec: object, before = {}) => {
    const request = { object: { spec }, oldObject: { spec: before }, target: { name: 'cluster' } };
    return succeeds(Promise.resolve(plugin.validate?.(request as never, undefined as never)));
  };

  await upgradeRecord.write(store, order);
  assert.ok(await isAdmitted({ oldSetting: 1 }));
  assert.not.ok(await isAdmitted({ newSetting: 1 }));
  assert.ok(await isAdmitted({ newSetting: 1 }, { newSetting: 2 }));

  await upgradeRecord.write(store, { ...order, endedMs: 1 });
  assert.ok(await isAdmitted({ newSetting: 1 }));
});

test('a node that starts no pod returns anyway, and names the refused settings', async () => {
  const { part, seen, binaryPath, factsOf } = await onTrial({ settings, tryPod: async () => 'no overlay' });
  writeFileSync(`${binaryPath}.old`, refusingNewKeys);
  await part.reconcile(signal);
  await part.reconcile(signal);

  assert.is(seen.restarts, 1);
  assert.match(factsOf('1-b').failed?.detail ?? '', /no overlay.*newSetting/);
});

/** A node with the default thresholds, and one disk of 100 GiB. */
const withFree = (gib: number) =>
  spaceProblemOf(installedConfig(), () => ({ capacityBytes: 100 * 2 ** 30, availableBytes: gib * 2 ** 30 }));

test('a node stores and downloads no binary that would cause DiskPressure', async () => {
  const content = programOf(ownVersion);
  const files = new BinaryStore(mkdtempSync(join(dir, 'kept-')), systemClock, withFree(5.05));
  const add = (bytes: number) => files.add({ sha256: hash('sha256', content), from: 0, data: 'AAAA', bytes });
  assert.is(await add(100 * 2 ** 20).catch(errorCode), 'UpgradeRefused');
  assert.is(await add(2 ** 20), 3);

  const { binaryPath } = await node(content);
  const { part, seen } = await node(content, undefined, { binaryPath, build: '1-b', spaceProblem: withFree(5) });
  await part.reconcile(signal);
  assert.equal([seen.facts?.failed?.what, seen.fetches, seen.restarts], ['refused', 0, 0]);
});

test.run();
