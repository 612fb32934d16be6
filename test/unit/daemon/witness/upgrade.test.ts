/** A witness reports its version and takes part in an upgrade, using only its own minimal HTTP. */

import { hash } from 'node:crypto';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { clusterRoutes } from '../../../../src/cluster/membership/workers/cluster-routes.ts';
import { upgradeHandlers } from '../../../../src/cluster/upgrade/calls.ts';
import { pollingChannel } from '../../../../src/cluster/upgrade/channels.ts';
import { BinaryStore } from '../../../../src/cluster/upgrade/linux/binary-store.ts';
import { InstalledBinary } from '../../../../src/cluster/upgrade/linux/own-program.ts';
import { NodeUpgrade } from '../../../../src/cluster/upgrade/node.ts';
import { upgradeRecord } from '../../../../src/cluster/upgrade/record.ts';
import { witnessClient } from '../../../../src/daemon/witness/calls.ts';
import { linuxHost } from '../../../../src/host/linux/index.ts';
import { createLogger } from '../../../../src/lib/logging/logger.ts';
import { systemRandom } from '../../../../src/lib/random.ts';
import { decodeJson } from '../../../../src/lib/text/bytes.ts';
import { systemClock } from '../../../../src/lib/time/clock.ts';
import { encodeRecord, type MemberRecord, memberKey } from '../../../../src/records/cluster-records.ts';
import { ControlServer } from '../../../../src/rpc/control-server.ts';
import { until } from '../../../support/until.ts';
import { suite } from '../../../support/uvu.ts';
import { storeOfOne } from '../../cluster/state/single-node-store.ts';

const test = suite('upgrade of a witness');
const dir = mkdtempSync(join(tmpdir(), 'kontiki-witness-'));
const closing: (() => Promise<void>)[] = [];
test.after(async () => {
  for (const close of closing) await close();
  rmSync(dir, { recursive: true });
});

const architecture = process.arch === 'arm64' ? 'arm64' : 'amd64';
const logger = createLogger('test', 'fatal' as 'error');
const programOf = (version: string) =>
  Buffer.from(
    `#!/bin/sh\n# Kontiki ${version} for ${architecture}: a script\necho ${version}\nexit\nA=1 KONTIKI_BUILD=${version}-b exec it\n`,
  );
const witness: MemberRecord = {
  ...{ id: 'w', nodeName: 'small', addresses: [], apiAddress: '10.0.0.9', apiPort: 6443 },
  log: 'witness',
};

/** A control-plane node, and streams to the calls that it offers the witness. */
async function other() {
  const { store, local, put } = await storeOfOne();
  await put(memberKey('w'), encodeRecord(witness));
  const files = new BinaryStore(mkdtempSync(join(dir, 'kept-')), systemClock);
  const unused = () => {
    throw new Error('not for a witness');
  };
  const responder = { respondFor: unused };
  const cluster = clusterRoutes({
    host: linuxHost(),
    store,
    applied: () => 1,
    responder,
    ca: {} as never,
    settings: unused,
    client: unused,
    clock: systemClock,
  });
  const control = new ControlServer(
    {
      ...cluster,
      ...upgradeHandlers({ ownId: 'h', store, files, random: systemRandom, clock: systemClock, isDead: () => false }),
    },
    logger,
  );
  const controlServer = createServer({ allowHalfOpen: true }, (socket) => control.take(socket, witness));
  const path = join(mkdtempSync(join(dir, 'rpc-')), 'socket');
  await new Promise<void>((resolve) => controlServer.listen(path, resolve));
  closing.push(async () => {
    controlServer.close();
    control.close();
  });
  const asked: (string | undefined)[] = [];
  return {
    store,
    files,
    asked,
    remote: (peer?: string) =>
      witnessClient(async () => {
        asked.push(peer);
        return connect({ path, allowHalfOpen: true });
      }),
    record: () => decodeJson<MemberRecord>(local.get(memberKey('w'))!.value),
  };
}

test("a call returns the other node's reply, raw bytes, or its error", async () => {
  const node = await other();
  const { signal } = new AbortController();
  const client = node.remote();
  assert.equal(await client.call('GET /upgrade', undefined, signal), { upgrade: null });
  const content = Buffer.alloc(3_000_000, 'bytes of a program ');
  const sha256 = hash('sha256', content);
  for (let from = 0; from < content.length; from += 2 ** 20)
    await node.files.add({ sha256, from, data: content.subarray(from, from + 2 ** 20).toString('base64') });
  await node.files.finish(sha256).catch(() => undefined);
  const got: Uint8Array[] = [];
  for await (const chunk of await client.stream('POST /upgrade/file', { sha256, from: 7 }, signal)) got.push(chunk);
  assert.is(Buffer.compare(Buffer.concat(got), content.subarray(7)), 0);
  for (const [call, why] of [
    ['POST /tokens', /does not serve POST \/tokens/],
    ['POST /cluster/record', /does not serve/],
  ] as const)
    await client.call(call, { sha256: '../x' } as never, signal).then(
      () => assert.unreachable(),
      (error: Error) => assert.match(error.message, why),
    );
});

test('it reports its version, and installs the new binary in its turn', async () => {
  const node = await other();
  const binaryPath = join(mkdtempSync(join(dir, 'place-')), 'kontiki');
  writeFileSync(binaryPath, programOf('1'), { mode: 0o755 });
  const content = programOf('2');
  const sha256 = hash('sha256', content);
  await node.files.add({ sha256, from: 0, data: content.toString('base64') });
  const { version, architecture: _own, ...file } = await node.files.finish(sha256);
  const order = {
    ...{ id: 'o', version, files: { [architecture]: file } },
    ...{ holder: 'h', to: 'new' as const, changed: ['w'] },
  };
  await node.store.write({ conditions: [], operations: [upgradeRecord.put({ ...order, turn: 'w' })] });
  const env = { KONTIKI_FILE: binaryPath, KONTIKI_BUILD: '1-b', KONTIKI_SERVICE: 'runit' };
  const start = (build: string, restart: () => void) => {
    const program = new InstalledBinary({ ...env, KONTIKI_BUILD: build }, 'file:///x');
    const upgrade = new NodeUpgrade({
      id: 'w',
      channel: pollingChannel(node.remote, systemClock),
      restart,
      clock: systemClock,
      logger,
      program,
    });
    upgrade.start();
    return upgrade;
  };
  const { promise: replaced, resolve: restart } = Promise.withResolvers<void>();
  const before = start('1-b', restart);
  await replaced;
  await before.stop();
  assert.is(node.record().program?.build, '1-b');
  assert.is(node.record().log, 'witness');
  assert.ok(node.asked.includes('h'), 'the file comes from the node that has it');
  assert.equal(readFileSync(`${binaryPath}.next`), content);
  // What its wrapper script does at startup.
  writeFileSync(`${binaryPath}.starts`, 'a start\n');
  await node.store.write({ conditions: [], operations: [upgradeRecord.put(order)] });
  const after = start('2-b', () => assert.unreachable());
  await until(() => !existsSync(`${binaryPath}.starts`) && !existsSync(`${binaryPath}.trial`));
  assert.equal((await node.remote().call('GET /upgrade', undefined, AbortSignal.timeout(60_000))).upgrade?.running, ['small']);
  await after.stop();
  assert.equal([node.record().program?.build, readFileSync(binaryPath, 'utf8')], ['2-b', String(content)]);
});

test('where apt manages the binary, it reports that and stops polling', async () => {
  const node = await other();
  const program = new InstalledBinary({}, 'file:///usr/lib/kontiki/dist/witness.js');
  const restart = () => assert.unreachable();
  const upgrade = new NodeUpgrade({
    id: 'w',
    channel: pollingChannel(node.remote, systemClock),
    restart,
    clock: systemClock,
    logger,
    program,
  });
  upgrade.start();
  await until(() => node.record().program !== undefined);
  await upgrade.stop();
  assert.equal([node.record().program?.owner, node.asked], ['apt', [undefined]]);
});

test.run();
