import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { decode, encode } from 'dns-packet';
import * as assert from 'uvu/assert';
import { openTarget } from '../../../src/backup/targets/index.ts';
import { findingsText } from '../../../src/cli/nodes/doctor-command.ts';
import { lateBackups } from '../../../src/cluster/problems/detectors/backups.ts';
import { examineBackupTarget } from '../../../src/doctor/backups.ts';
import { examineProblems } from '../../../src/doctor/cluster-problems.ts';
import { examineDns, examineSearches } from '../../../src/doctor/dns.ts';
import { examineCgroups, examinePrograms } from '../../../src/doctor/host.ts';
import { examinePeer, hostPortOf, pathMtu } from '../../../src/doctor/peers.ts';
import { linuxHost } from '../../../src/host/linux/index.ts';
import { type Clock, systemClock } from '../../../src/lib/time/clock.ts';
import { createCa, issueCertificate } from '../../../src/records/pki.ts';
import { hostWith } from '../../support/host.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { accessKey, startS3Server } from '../../support/s3-server.ts';
import { test } from '../../support/uvu.ts';

const member = {
  name: 'machine-2',
  id: 'b',
  role: 'voter',
  verdict: 'dead',
  wanted: 'auto',
  lag: 0,
  incarnation: 1,
  version: null,
} as const;

test('a missing program comes with the package to install; only what pods cannot start without is a problem', () => {
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-programs-'));
  try {
    const names = ['conmon', 'ip', 'nft', 'perl', 'tar', 'unshare', 'zstd', 'mkfs.ext4'];
    for (const name of names) writeFileSync(join(dir, name), '');
    const examine = (apparmor = false) => examinePrograms('crun', [dir], apparmor);
    const without = examine();
    assert.equal([without.state, without.fix], ['problem', 'apt install conntrack crun']);
    writeFileSync(join(dir, 'crun'), '');
    assert.equal([examine().state, examine().fix], ['warning', 'apt install conntrack']);
    writeFileSync(join(dir, 'conntrack'), '');
    assert.is(examine().state, 'good');
    const unconfined = examine(true);
    assert.equal([unconfined.state, unconfined.fix], ['warning', 'apt install apparmor'], 'needed where AppArmor is on');
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test('a host without cgroups gets instructions for mounting them', () => {
  const { state, fix } = examineCgroups('22 1 0:21 / /proc rw - proc proc rw\n');
  assert.equal([state, fix], ['problem', 'mount -t cgroup2 none /sys/fs/cgroup']);
});

test('the cause is reported when pods cannot resolve names, even if no server replies', async () => {
  const failed = await examineDns(async () => ({ servers: ['10.43.0.10'], problem: 'bind EADDRNOTAVAIL 10.43.0.10' }));
  assert.equal([failed.state, failed.message.split(': ')[1]], ['problem', 'bind EADDRNOTAVAIL 10.43.0.10']);
  const server = createSocket('udp4').on('message', (query, { port, address }) => {
    // NXDOMAIN.
    const response = Buffer.from(query);
    response.writeUInt16BE(0x8183, 2);
    server.send(response, port, address);
  });
  server.bind(0, '127.0.0.1');
  await once(server, 'listening');
  const requested = await examineDns(async () => ({ servers: [`127.0.0.1:${server.address().port}`] }));
  server.close();
  assert.equal([requested.state, /ENOTFOUND/.test(requested.message)], ['problem', true]);
  const silent = await examineDns(() => Promise.reject(new Error('no daemon listens')));
  assert.match(silent.message, 'no daemon listens');
});

test('a search domain with a record for all names gets a hint', async () => {
  const server = createSocket('udp4').on('message', (query, { port, address }) => {
    const { questions = [], id } = decode(query);
    const name = questions[0]?.name ?? '';
    const answers = name.endsWith('.wild.example') ? [{ type: 'A' as const, name, ttl: 5, data: '192.0.2.6' }] : [];
    server.send(encode({ type: 'response', id, flags: answers.length ? 0x8180 : 0x8183, questions, answers }), port, address);
  });
  server.bind(0, '127.0.0.1');
  await once(server, 'listening');
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-search-'));
  const file = join(dir, 'resolv.conf');
  writeFileSync(file, 'nameserver 192.0.2.1\nsearch home.example wild.example\n');
  try {
    const found = await examineSearches([`127.0.0.1:${server.address().port}`], file);
    assert.equal(
      found.map(({ state, message }) => [state, message.split(',')[0]]),
      [['warning', 'every name in wild.example resolves to 192.0.2.6']],
    );
  } finally {
    server.close();
    rmSync(dir, { recursive: true });
  }
});

test('the size of packets to a peer is the smallest that the kernel knows', () => {
  const sockets =
    'ESTAB 0 0 10.0.0.1:7420 10.0.0.2:5\n\t cubic mss:1448 pmtu:1500 rcvmss:536\nESTAB …\n\t cubic mss:1348 pmtu:1400\n';
  assert.is(pathMtu(sockets), 1400);
  assert.is(pathMtu(''), undefined);
});

test('an unusable backup target is a problem, and an overdue backup a warning', async () => {
  const server = await startS3Server();
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-doctor-'));
  try {
    const credentialsFile = join(dir, 'credentials');
    const examine = async (to: string | undefined, secret = accessKey.secret) => {
      writeFileSync(credentialsFile, `aws_access_key_id = ${accessKey.id}\naws_secret_access_key = ${secret}\n`, { mode: 0o600 });
      const s3 = { endpoint: server.url, addressing: 'auto', credentialsFile };
      const backup = { to, every: '6h', keep: 2, onRootDisk: true, s3 };
      return (await examineBackupTarget({ backup, backupTargetFile: join(dir, 'none') } as never))
        .map(({ state, message }) => `${state}: ${message}`)
        .join();
    };
    assert.is(await examine(undefined), '');
    assert.match(await examine(dir), /^hint: /);
    writeFileSync(join(dir, '2026-11-21T135703Z-0a1b2c3d.snapshot'), '');
    server.objects.set('backups/of-us/repository/a.id', Buffer.alloc(0));
    assert.is(await examine(dir), `good: backup target ${dir} is writable`);
    assert.match(await examine(join(dir, 'nas')), /^problem: directory .*nas does not exist: mount the backup disk/);
    assert.is(await examine('s3://backups/of-us'), 'good: backup target s3://backups/of-us is reachable');
    assert.match(await examine('s3://backups', 'wrong'), /^problem: .* responded with 403: .*the secret access key/);
    assert.match(await examine('s3://others'), /^problem: .* has no bucket others/);

    server.disturb = ({ url = '' }, response) => {
      if (url.includes('?versioning'))
        response.end('<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>');
      if (url.includes('?lifecycle')) response.end('<LifecycleConfiguration/>');
      return response.writableEnded;
    };
    assert.match(await examine('s3://backups/of-us'), /^good: .*,warning: .*pruning frees no space$/);

    // Only the daemon has keys, in its environment.
    const backup = { to: 's3://backups/of-us', every: '6h', s3: { endpoint: server.url, credentialsFile: join(dir, 'none') } };
    const [{ state } = {}] = await examineBackupTarget({ backup, backupTargetFile: join(dir, 'none') } as never, (place) =>
      openTarget({ ...place, s3: { ...place.s3, accessKeyId: accessKey.id, secretAccessKey: accessKey.secret } }, systemClock),
    );
    assert.is(state, 'good');
  } finally {
    await server.close();
    rmSync(dir, { recursive: true });
  }
  const volume = { claim: 'default/data', nodeName: 'one', isUnconfigured: false };
  const messagesOf = (status: object) =>
    examineProblems({ items: lateBackups({ makers: [], isOverdue: false, ...status }), more: 0, unknown: [] })
      .filter(({ about }) => about === 'backups')
      .map(({ message }) => message);
  assert.equal(messagesOf({}), []);
  assert.equal(messagesOf({ isOverdue: true, overdueVolumes: [volume] }), [
    'the cluster backup is overdue',
    'the backup of volume default/data on one is overdue',
  ]);
});

test('addresses of members are read in both forms', () => {
  const peerAddress = { host: '10.0.0.2', port: 7420 };
  assert.equal([hostPortOf('/ip4/10.0.0.2/tcp/7420/p2p/12D3'), hostPortOf('10.0.0.2:7420')], [peerAddress, peerAddress]);
});

test('a peer address without a listener is a problem, with a fix below its line', async () => {
  // Nothing listens on loopback port 1.
  const findings = await examinePeer({ ...member, addresses: ['/ip4/127.0.0.1/tcp/1'] }, { ca: '', apiPort: 1 });
  const [line, fix] = findingsText(findings).split('\n');
  assert.match(line ?? '', /^problem {3}connection to machine-2 {3}127\.0\.0\.1:1 is unreachable: .*ECONNREFUSED/);
  assert.match(fix ?? '', /^ {10}→ check that machine-2 is running/);
});

test("a clock that is days ahead is reported as such, although that node's certificate is not yet valid", async () => {
  const issuerCa = await createCa(linuxHost(), 'ca');
  /** The clock findings for a node with this time, given the locally trusted CA. */
  const clockOf = async (clock: Clock, { cert: ca }: typeof issuerCa) => {
    const request = { commonName: 'two', organizations: [], usage: 'server' as const, names: ['127.0.0.1'], days: 1 };
    const server = createServer(await issueCertificate(issuerCa, request, hostWith(clock)), (_, response) => {
      response.setHeader('date', new Date(clock.wallMs()).toUTCString()).end();
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const { port } = server.address() as AddressInfo;
    // Its API port differs from this node's.
    const two = { ...member, addresses: [`/ip4/127.0.0.1/tcp/${port}`], apiPort: port };
    const findings = await examinePeer(two, { ca, apiPort: 1 });
    server.close();
    server.closeAllConnections();
    return findings.at(-1)!;
  };
  const { state, message } = await clockOf(new ManualClock(systemClock.wallMs() + 3 * 86_400_000), issuerCa);
  assert.is(state, 'warning');
  assert.match(message, /^differs from this node's clock by 2[56]\d{4} s$/);
  const foreignCaFindings = await clockOf(systemClock, await createCa(linuxHost(), 'another'));
  assert.is(foreignCaFindings.state, 'problem');
  assert.match(foreignCaFindings.message, /^the node at 127\.0\.0\.1:\d+ belongs to another cluster$/);
});

test.run();
