/** When a node without data bootstraps a cluster, rejoins its own, or exits with instructions. */
import { existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { bootstrapOrRejoin, requireDataDisk } from '../../../../../src/cluster/membership/join/bootstrap-check.ts';
import {
  diskOf,
  membershipFileWriter,
  readMembershipFile,
  recordReset,
  restoreIdentity,
} from '../../../../../src/cluster/membership/membership-file.ts';
import { pathsOf } from '../../../../../src/config/config.ts';
import { parseConfig } from '../../../../../src/config/linux/load.ts';
import { type Identity, readIdentity, saveIdentity } from '../../../../../src/data-dir/identity.ts';
import { linuxFiles, linuxHost } from '../../../../../src/host/linux/index.ts';
import { silentLogger } from '../../../../../src/lib/logging/logger.ts';
import { suite } from '../../../../support/uvu.ts';

const test = suite('founding check');
const server = createServer((socket) => socket.destroy());
let root = '';
test.before(() => new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', resolve)));
test.after(() => void server.close());
test.before.each(() => {
  root = mkdtempSync(join(tmpdir(), 'ktk-founding-'));
});
test.after.each(() => rmSync(root, { recursive: true }));

const identity: Identity = { id: 'me', privateKey: 'a2V5', incarnation: 3, nodeName: 'one', member: true, founder: true };
const memberAt = (id: string, port: number) => ({ id, nodeName: id, addresses: [`/ip4/127.0.0.1/tcp/${port}`] });
/** Nothing listens on port 1. */
const self = memberAt('me', 1);
const liveMember = () => memberAt('two', (server.address() as AddressInfo).port);

/** A node that was a member with these others. */
function nodeWith(...others: ReturnType<typeof memberAt>[]) {
  const config = parseConfig(JSON.stringify({ nodeName: 'one', dataDir: join(root, 'data') }), 'test');
  mkdirSync(config.dataDir);
  saveIdentity(linuxFiles, pathsOf(config.dataDir), identity);
  writeFileSync(pathsOf(config.dataDir).members, JSON.stringify([self, ...others]));
  membershipFileWriter({ host: linuxHost(), clock: linuxHost().clock, config, identity, logger: silentLogger })([
    self,
    ...others,
  ]);
  return config;
}
const refusal = (work: Promise<unknown>) =>
  work.then(
    () => '',
    (error: Error) => error.message,
  );

test('a first node bootstraps its cluster; a single node that lost its data reports that and asks', async () => {
  const config = nodeWith();
  assert.is(await bootstrapOrRejoin(linuxHost(), config, undefined), 'found');
  assert.match(
    await refusal(bootstrapOrRejoin(linuxHost(), config, readMembershipFile(linuxFiles, config))),
    /was one, the only node of its cluster.*restore FILE; .*--new-cluster/,
  );
});

test('a member whose data directory was wiped rejoins with its identity, and its log counts as lost', async () => {
  const config = nodeWith(memberAt('two', 1));
  rmSync(config.dataDir, { recursive: true });
  const note = readMembershipFile(linuxFiles, config);
  assert.is(await bootstrapOrRejoin(linuxHost(), config, note), 'return');
  mkdirSync(config.dataDir);
  restoreIdentity(linuxFiles, note, config.dataDir);
  assert.equal(readIdentity(linuxFiles, pathsOf(config.dataDir)), { ...identity, founder: false, logged: true });
  const renamed = await refusal(bootstrapOrRejoin(linuxHost(), { ...config, nodeName: 'copy' }, note));
  assert.match(renamed, /is node one, not copy, in a cluster with two; to rejoin, set nodeName: one; .*--new-cluster/);
});

test('a restored identity remembers a discarded log, so the node does not vote before it has caught up', () => {
  const config = nodeWith();
  const host = linuxHost();
  const forgotten = { term: 4, index: 900 };
  membershipFileWriter({ host, clock: host.clock, config, identity: { ...identity, forgotten }, logger: silentLogger })([self]);

  rmSync(pathsOf(config.dataDir).identity);
  restoreIdentity(linuxFiles, readMembershipFile(linuxFiles, config), config.dataDir);
  assert.equal(readIdentity(linuxFiles, pathsOf(config.dataDir))?.forgotten, forgotten);
});

test('after a reset a node bootstraps no cluster while a former member responds, and no longer has the key', async () => {
  const config = nodeWith(liveMember(), memberAt('three', 1));
  recordReset(linuxFiles, config);
  rmSync(config.dataDir, { recursive: true });
  recordReset(linuxFiles, config);
  const note = readMembershipFile(linuxFiles, config);
  assert.is(note?.identity, undefined);
  assert.match(
    await refusal(bootstrapOrRejoin(linuxHost(), config, note)),
    /two is still reachable; to rejoin: kontiki up --join 127\.0\.0\.1:\d+ --token-file/,
  );
});

test('after a reset of all nodes, of a single node, or of a removed node, the next start bootstraps a cluster', async () => {
  const last = nodeWith(memberAt('two', 1));
  recordReset(linuxFiles, last);
  assert.is(await bootstrapOrRejoin(linuxHost(), last, readMembershipFile(linuxFiles, last)), 'found');
  saveIdentity(linuxFiles, pathsOf(last.dataDir), { ...identity, removed: true });
  recordReset(linuxFiles, last);
  assert.not.ok(existsSync(last.noteFile));
  rmSync(last.dataDir, { recursive: true });
  const lone = nodeWith();
  recordReset(linuxFiles, lone);
  assert.not.ok(existsSync(lone.noteFile));
});

test('a service that is to join a cluster keeps a daemon that is started by hand from founding one', async () => {
  const config = nodeWith();
  assert.match(
    await refusal(bootstrapOrRejoin(linuxHost(), config, undefined, 'KONTIKI_OPTIONS="--join 10.0.0.1:7420 --token kontiki.x"')),
    /systemctl start kontiki/,
  );
  assert.is(await bootstrapOrRejoin(linuxHost(), config, undefined, '# KONTIKI_OPTIONS="--join 10.0.0.1:7420"'), 'found');
});

test('a node does not start without the disk of its data directory, unless its own data is there', () => {
  const table = (...points: string[]) => points.map((point) => `1 1 8:1 / ${point} rw - ext4 /dev/sda rw`).join('\n');
  const mounted = table('/', '/mnt', '/mnt/big\\040disk');
  assert.is(diskOf('/mnt/big disk/kontiki', mounted), '/mnt/big disk');
  assert.is(diskOf('/mnt/big', mounted), '/mnt');
  const config = nodeWith(memberAt('two', 1));
  const note = { ...readMembershipFile(linuxFiles, config)!, disk: '/mnt/big disk', agentDisk: '/' };
  requireDataDisk(linuxFiles, config, note, undefined, mounted);
  requireDataDisk(linuxFiles, config, note, identity, table('/'));
  assert.throws(() => requireDataDisk(linuxFiles, config, note, undefined, table('/')), /nothing is mounted at \/mnt\/big disk/);
  assert.throws(() => requireDataDisk(linuxFiles, config, note, { ...identity, id: 'other' }, table('/')), /nothing is mounted/);
});

test("a node does not start without its agent's disk, until that is moved or abandoned", () => {
  const table = (...points: string[]) => points.map((point) => `1 1 8:1 / ${point} rw - ext4 /dev/sda rw`).join('\n');
  const config = nodeWith();
  const disk = join(root, 'disk');
  const note = { ...readMembershipFile(linuxFiles, config)!, disk: '/', agentDisk: disk };
  const { agent } = pathsOf(config.dataDir);
  symlinkSync(join(disk, 'agent'), agent);
  requireDataDisk(linuxFiles, config, note, identity, table('/', disk));
  assert.throws(
    () => requireDataDisk(linuxFiles, config, note, identity, table('/')),
    /images and volumes of one .* nothing is mounted at .*disk, /,
  );
  requireDataDisk(linuxFiles, config, undefined, identity, table('/'));
  rmSync(agent);
  requireDataDisk(linuxFiles, config, note, identity, table('/'));
});

test.run();
