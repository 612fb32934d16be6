import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import {
  allNodesSynced,
  announceDemotion,
  leaveService,
  returnToService,
} from '../../../../src/cluster/membership/api-service.ts';
import { pathsOf } from '../../../../src/config/config.ts';
import type { NodePaths } from '../../../../src/config/paths.ts';
import { linuxHost } from '../../../../src/host/linux/index.ts';
import { endpointSlices } from '../../../../src/machinery/resources/resources.ts';
import { conflict } from '../../../../src/machinery/values/status.ts';
import { hostWith } from '../../../support/host.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { testRegistry } from '../../api/widgets.ts';

const { signal } = new AbortController();
const inNamespace = { namespace: 'default' };

async function served(...ips: string[]) {
  const { client } = await testRegistry();
  const endpoints = ips.map((ip) => ({ addresses: [ip], conditions: { ready: true } }));
  await client.create(
    endpointSlices,
    { metadata: { name: 'kubernetes' }, addressType: 'IPv4', ports: [{ port: 6443 }], endpoints },
    inNamespace,
  );
  const slice = () => client.get(endpointSlices, 'kubernetes', inNamespace);
  const addresses = async () => (await slice()).endpoints?.flatMap((endpoint) => endpoint.addresses);
  return { client, slice, addresses };
}

test('a stopping node is removed from the API Service, and added again', async () => {
  const { client, slice, addresses } = await served('10.0.0.1', '10.0.0.2', '10.0.0.3');
  const left = await leaveService(client, '10.0.0.2', signal);
  assert.equal(await addresses(), ['10.0.0.1', '10.0.0.3']);
  assert.is(left, Number((await slice()).metadata.resourceVersion));
  assert.is(await leaveService(client, '10.0.0.2', signal), left);
  await returnToService(client, '10.0.0.2', 7_000, signal);
  assert.equal(await addresses(), ['10.0.0.1', '10.0.0.3'], 'at another port than the others');
  await returnToService(client, '10.0.0.2', 6443, signal);
  await returnToService(client, '10.0.0.2', 6443, signal);
  assert.equal(await addresses(), ['10.0.0.1', '10.0.0.2', '10.0.0.3']);
});

test('the only node stays in the Service, without querying any other', async () => {
  const { client, addresses } = await served('10.0.0.1');
  assert.is(await leaveService(client, '10.0.0.1', signal), undefined);
  assert.equal(await addresses(), ['10.0.0.1']);
});

test('two nodes that stop at once both leave', async () => {
  const { client, addresses } = await served('10.0.0.1', '10.0.0.2', '10.0.0.3');
  let refused = 0;
  const update: typeof client.update = (resource, object, options) => {
    if (refused++ > 0) return client.update(resource, object, options);
    return leaveService(client, '10.0.0.3', signal).then(() => {
      throw conflict(endpointSlices, 'kubernetes');
    });
  };
  const late = { get: client.get.bind(client), update } as unknown as typeof client;
  await leaveService(late, '10.0.0.2', signal);
  assert.equal(await addresses(), ['10.0.0.1']);
});

/** Fakes of the agent and of the daemon, which answers for the other nodes. `requested` collects their requests. */
async function withSockets(use: (paths: NodePaths, requested: string[]) => Promise<void>): Promise<void> {
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-left-'));
  const inDir = (name: string) => join(dir, name);
  const paths = {
    ...pathsOf(dir),
    agentSocket: inDir('agent'),
    leaseSocket: inDir('lease'),
    awayFile: inDir('away'),
  };
  const requested: string[] = [];
  const servers = ['agent', 'lease'].map((name) =>
    createServer((request, response) => {
      requested.push(`${name} ${request.url}`);
      response.end();
    }).listen(inDir(name)),
  );
  try {
    await Promise.all(servers.map((server) => once(server, 'listening')));
    await use(paths, requested);
  } finally {
    for (const server of servers) {
      server.closeAllConnections();
      server.close();
    }
    rmSync(dir, { recursive: true });
  }
}

test('clients are drained once this node and all others route them elsewhere', () =>
  withSockets(async (paths, requested) => {
    await allNodesSynced(paths, linuxHost(), 17);
    assert.equal(requested.sort(), ['agent /led/17', 'lease /led/17']);
    await allNodesSynced({ ...paths, agentSocket: `${paths.agentSocket}-ended` }, linuxHost(), 18);
    assert.equal(requested.slice(2), ['lease /led/18'], 'the others are waited for when the own agent has ended first');
  }));

test('a demoted node waits for the other nodes, but not for its own agent, which gets no more updates', () =>
  withSockets(async (paths, requested) => {
    await announceDemotion(paths, hostWith(new ManualClock()), async () => 17);
    assert.equal(requested, ['lease /led/17']);
  }));

test.run();
