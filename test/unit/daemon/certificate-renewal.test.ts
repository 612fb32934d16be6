import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import type { ServerResponse } from 'node:http';
import https from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import tls, { type TLSSocket } from 'node:tls';
import * as assert from 'uvu/assert';
import { CertificateRegistry } from '../../../src/api/access/certificates/registry.ts';
import { Listeners } from '../../../src/api/http/server.ts';
import { anonymous } from '../../../src/api/requests/user.ts';
import { joinCluster } from '../../../src/cluster/membership/join/join.ts';
import { JoinService } from '../../../src/cluster/membership/join/join-service.ts';
import { isCaOld, renewedCa } from '../../../src/cluster/pki/ca-renewal.ts';
import { KubeconfigIssuer } from '../../../src/cluster/pki/users/issuer.ts';
import { type NodeConfig, pathsOf } from '../../../src/config/config.ts';
import { certificateRenewal, ensureKubeconfig, frontProxyOf, servingCertificate } from '../../../src/daemon/certificates.ts';
import { readIfExists } from '../../../src/host/linux/durable-file.ts';
import { linuxHost } from '../../../src/host/linux/index.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { systemRandom } from '../../../src/lib/random.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import { type CaRecord, caKey, encodeRecord, memberKey, type SettingsRecord } from '../../../src/records/cluster-records.ts';
import { adminEndMs, createCa, issueCertificate } from '../../../src/records/pki.ts';
import { hostWith } from '../../support/host.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { test } from '../../support/uvu.ts';
import { MemoryCluster } from '../api/memory-cluster.ts';
import { storeOfOne } from '../cluster/state/single-node-store.ts';

const dayMs = 86_400_000;
const config = { nodeName: 'one', nodeIp: '127.0.0.1', api: { port: 6443, extraNames: [] as string[] } } as NodeConfig;
const settings = { serviceCidr: '10.43.0.0/16' } as SettingsRecord;

test('a daemon that runs for more than a year has good certificates, and keeps its connections', async () => {
  const dir = mkdtempSync(`${tmpdir()}/kontiki-renewal-`);
  const paths = pathsOf(dir);
  const clock = new ManualClock();
  const ca = await createCa(hostWith(clock), 'ca');
  const service = {
    userOf: () => anonymous,
    request: (_: unknown, response: ServerResponse) => void response.end(),
    upgrade: () => undefined,
  };
  const api = new Listeners({ service, logger: silentLogger });
  const server = await servingCertificate({ config, settings, ca, host: hostWith(clock) });
  const port = await api.listenTls({ host: '127.0.0.1', port: 0, tls: { ca: ca.cert, ...server } });
  const frontProxy = await frontProxyOf(ca, hostWith(clock));
  await ensureKubeconfig(config, ca, paths, hostWith(clock));
  const renewal = certificateRenewal({
    ...{ servers: [api], frontProxy, config, paths, host: hostWith(clock), logger: silentLogger },
    cluster: async () => ({ settings, ca }),
  });
  const agents = [0, 1].map(() => new https.Agent({ keepAlive: true, rejectUnauthorized: false }));
  /** The expiry of the connection's certificate, and whether the connection was reused. */
  const send = (agent: https.Agent | undefined) =>
    new Promise<{ endMs: number; reused: boolean }>((resolve, reject) => {
      const request = https.get({ host: '127.0.0.1', port, path: '/livez', agent }, (response) => {
        const endMs = Date.parse((response.socket as TLSSocket).getPeerCertificate().valid_to);
        response.resume().once('end', () => resolve({ endMs, reused: request.reusedSocket }));
      });
      request.once('error', reject);
    });
  try {
    const first = await send(agents[0]);
    renewal.start();
    clock.offMs = 400 * dayMs;
    await clock.advance(60_000);
    // Also waits for a renewal that is under way.
    await renewal.stop();
    assert.ok(first.endMs < clock.wallMs());
    assert.equal(await send(agents[0]), { ...first, reused: true });
    assert.ok((await send(agents[1])).endMs > clock.wallMs());
    assert.ok(Date.parse(new X509Certificate(frontProxy.cert).validTo) > clock.wallMs());
    assert.ok(adminEndMs(readFileSync(paths.kubeconfig, 'utf8'), ca) > clock.wallMs());
  } finally {
    for (const agent of agents) agent.destroy();
    await api.close();
    rmSync(dir, { recursive: true });
  }
});

test("a node's revoked kubeconfig is reissued within a minute, and is known to the cluster", async () => {
  const dir = mkdtempSync(`${tmpdir()}/kontiki-renewal-`);
  const paths = pathsOf(dir);
  const clock = new ManualClock();
  const ca = await createCa(hostWith(clock), 'ca');
  const registry = new CertificateRegistry({ store: await MemoryCluster.open(), clock });
  const issuer = new KubeconfigIssuer({ ca, registry, nodeName: 'one', host: hostWith(clock) });
  const cluster = async () => ({ settings, ca });
  const renewal = certificateRenewal({
    servers: [],
    issuer,
    config,
    paths,
    host: hostWith(clock),
    logger: silentLogger,
    cluster,
  });
  /** The file, once it has changed. */
  const next = async (before?: string): Promise<string> => {
    const now = readIfExists(paths.kubeconfig);
    if (now !== undefined && now !== before) return now;
    await new Promise((resolve) => setImmediate(resolve));
    return next(before);
  };
  renewal.start();
  try {
    const first = await next();
    await clock.advance(60_000);
    await registry.revokeName('kubernetes-admin');
    assert.ok(issuer.isRevoked(first));
    await clock.advance(60_000);
    assert.not(issuer.isRevoked(await next(first)));
    assert.equal(
      registry.list().map(({ name, purpose, node, revokedMs }) => [name, purpose, node, revokedMs !== undefined]),
      [true, false].map((isRevoked) => ['kubernetes-admin', 'machine', 'one', isRevoked]),
    );
  } finally {
    await renewal.stop();
    rmSync(dir, { recursive: true });
  }
});

test('certificates are made anew when the clock was ahead or behind at the start', async () => {
  const dir = mkdtempSync(`${tmpdir()}/kontiki-renewal-`);
  const paths = pathsOf(dir);
  const clock = new ManualClock();
  for (const offMs of [2 * 3_600_000, 700 * dayMs, -700 * dayMs]) {
    clock.offMs = offMs;
    const ca = await createCa(hostWith(clock), 'ca');
    let shown = await servingCertificate({ config, settings, ca, host: hostWith(clock) });
    await ensureKubeconfig(config, ca, paths, hostWith(clock));
    const renewal = certificateRenewal({
      servers: [
        {
          renewTls(renewed) {
            shown = renewed;
          },
        },
      ],
      ...{ config, paths, host: hostWith(clock), logger: silentLogger, cluster: async () => ({ settings, ca }) },
    });
    renewal.start();
    clock.offMs = 0;
    await clock.advance(60_000);
    await renewal.stop();
    const admin = /client-certificate-data: (\S+)/.exec(readFileSync(paths.kubeconfig, 'utf8'))?.[1] ?? '';
    for (const pem of [shown.cert, Buffer.from(admin, 'base64')]) {
      const { validFrom, validTo } = new X509Certificate(pem);
      assert.ok(Date.parse(validFrom) < clock.startMs && Date.parse(validTo) > clock.wallMs(), `${offMs} ms off: ${validFrom}`);
    }
    assert.ok(Date.parse(new X509Certificate(ca.cert).validFrom) < clock.startMs);
  }
  rmSync(dir, { recursive: true });
});

test('the CA certificate is renewed after five years, without breaking existing trust in either direction', async () => {
  const { store, put } = await storeOfOne();
  const clock = new ManualClock(systemClock.wallMs());
  const former = await createCa(hostWith(clock), 'ca');
  await put(caKey, encodeRecord(former));
  await put(memberKey('one'), encodeRecord({ id: 'one', nodeName: 'one', addresses: [], apiAddress: '10.0.0.1', apiPort: 6443 }));
  const service = new JoinService(store, linuxHost());
  const token = await service.issueToken(dayMs);
  const young = () => renewedCa({ store, host: hostWith(clock), logger: silentLogger }, AbortSignal.timeout(240_000));
  assert.equal(await young(), former);
  await clock.advance(6 * 365 * dayMs);
  assert.ok(isCaOld(former, clock));
  const renewed = await young();
  assert.not(isCaOld(renewed, clock));
  assert.equal(await young(), renewed, 'once');

  const issue = (ca: CaRecord, usage: 'server' | 'client') =>
    issueCertificate(ca, { commonName: 'ann', organizations: [], usage, names: ['localhost'], days: 1 }, linuxHost());
  for (const [server, client] of [
    [renewed, former],
    [former, renewed],
  ] as const) {
    const options = { ca: server.cert, ...(await issue(server, 'server')), requestCert: true, rejectUnauthorized: true };
    const listener = tls.createServer(options, (socket) => socket.end(socket.getPeerCertificate().subject.CN as string));
    await once(listener.listen(0, '127.0.0.1'), 'listening');
    const { port } = listener.address() as AddressInfo;
    const own = await issue(client, 'client');
    const socket = tls.connect({ host: '127.0.0.1', port, servername: 'localhost', ca: client.cert, ...own });
    assert.is(String((await once(socket, 'data'))[0]), 'ann');
    listener.close();
  }

  const self = { id: 'two', nodeName: 'two', addresses: ['/ip4/10.0.0.2/tcp/7420'], apiAddress: '10.0.0.2', apiPort: 6443 };
  const send = async (_: string, request: Uint8Array) => ({
    from: 'one',
    response: await service.respond('one', 'two', request),
  });
  assert.is(
    (
      await joinCluster({
        random: systemRandom,
        address: '10.0.0.1:7420',
        token,
        self,
        sendRequest: send,
        isTooOldAt: async () => false,
      })
    ).length,
    2,
    'a token of before is good',
  );
});

test.run();
