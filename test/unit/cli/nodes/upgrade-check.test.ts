/** The check as a command, against a mock API. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { resolve } from 'node:path';
import { text } from 'node:stream/consumers';
import * as assert from 'uvu/assert';
import { checkUpgrade } from '../../../../src/cli/nodes/upgrade-check.ts';
import { errorCode } from '../../../../src/lib/errors.ts';
import { version } from '../../../../src/lib/version.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { kubeconfigOf, type World, withMockApi } from '../../machinery/commands/kubeconfig/mock-api.ts';

const main = resolve('src/cli/main.ts');

function clusterOf(release: string, count = 1) {
  const status = { nodeInfo: { kubeletVersion: `v1+kontiki${release}` } };
  const nodes = Array.from({ length: count }, (_, index) => ({ metadata: { name: `node-${index}`.padEnd(250, 'x') }, status }));
  const calls = [[], { pending: [] }];
  return (request: string) => {
    if (request.includes('/kontiki/control')) return calls.shift() ?? {};
    return { metadata: {}, items: request.includes('/nodes') ? nodes : [] };
  };
}

async function upgrade({ cluster, write }: World, ...words: string[]) {
  const access = ['--kubeconfig', write('config', kubeconfigOf('shop', cluster, { token: 'abc' }))];
  const child = spawn(process.execPath, [main, 'upgrade', ...words, ...access], {
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  const [stdout, [code]] = await Promise.all([text(child.stdout), once(child, 'close')]);
  return { code, stdout };
}

test('it fails for a cluster of a later release, and names that', () =>
  withMockApi(clusterOf('99.0.0'), async (world) => {
    const { code, stdout } = await upgrade(world, 'check');
    assert.equal([code, stdout.includes('99.0.0')], [1, true]);
  }));

const binaryOf = ({ write }: World, release = version) =>
  write('kontiki', `#!/bin/sh\n# Kontiki ${release} for amd64:\nunpacked_kib=7168\n KONTIKI_BUILD=b exec \n`);

test('no option starts a refused upgrade, and all objects are printed, also more than a pipe holds', () =>
  withMockApi(clusterOf('1.2.0', 500), async (world) => {
    const { code, stdout } = await upgrade(world, 'start', binaryOf(world), '--yes', '--force');
    assert.equal([code, stdout.match(/node-\d/g)?.length, world.asked.length], [1, 500, 1]);
  }));

test('a binary before 1.3.0 is neither run nor uploaded', () =>
  withMockApi(clusterOf(version), async (world) => {
    const { code } = await upgrade(world, 'start', binaryOf(world, '1.2.0'), '--yes', '--force');
    assert.equal([code, world.asked], [1, []]);
  }));

test('a start uploads nothing if the copies would give a node DiskPressure', async () => {
  const capacityBytes = 100 * 2 ** 30;
  const cluster = clusterOf('1.3.0');
  const requests: string[] = [];
  const respond = (request: string) => {
    requests.push(request);
    const fs = { capacityBytes, availableBytes: capacityBytes * 0.05 + 100 };
    return request.includes('/stats/summary') ? { node: { fs } } : cluster(request);
  };

  await withMockApi(respond, async (world) => {
    const { code, stdout } = await upgrade(world, 'start', binaryOf(world), '--yes');
    const others = requests.filter((request) => !request.startsWith('GET'));
    assert.equal([code, stdout.includes(' 8 MiB'), others.length], [1, true, 2], 'only the two calls of the check');
  });
});

test('it gives up after 15 s on an API server that accepts connections and never answers', () =>
  withMockApi({}, async ({ cluster, write }) => {
    await using hung = createServer((socket) => socket.resume());
    await once(hung.listen(0, '127.0.0.1'), 'listening');
    const server = `https://127.0.0.1:${(hung.address() as AddressInfo).port}`;
    const kubeconfig = write('config', kubeconfigOf('shop', { ...cluster, server }, { token: 'abc' }));
    const clock = new ManualClock();
    let code: string | undefined;

    void checkUpgrade({ kubeconfig }, clock).catch((error: unknown) => {
      code = errorCode(error);
    });
    const [socket] = await once(hung, 'connection');
    await clock.advance(14_999);
    const before = code;
    await clock.advance(1);
    const atDeadline = code;
    socket.destroy();
    assert.equal([before, atDeadline], [undefined, 'CommandFailed']);
  }));

test.run();
