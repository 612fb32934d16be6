/** Stock kubectl over TLS, through the whole API server, to a fake agent: SPDY for old versions, WebSocket for new ones. */

import { basename } from 'node:path';
import * as assert from 'uvu/assert';
import { createApi } from '../../../src/api/index.ts';
import { kinds } from '../../../src/api/kinds/index.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { systemRandom } from '../../../src/lib/random.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import { pods } from '../../../src/machinery/resources/resources.ts';
import { channels } from '../../../src/protocols/streams/stream-frames.ts';
import { kubectlHome } from '../../support/kubectl.ts';
import { kubectls } from '../../support/kubectl-versions.ts';
import { suite } from '../../support/uvu.ts';
import { testCa } from '../../unit/api/certificates.ts';
import type { ListeningApi } from '../../unit/api/listening.ts';
import { MemoryCluster } from '../../unit/api/memory-cluster.ts';
import { exited, startWorld, type World } from '../../unit/api/streams/support.ts';
import { TestHealth } from '../../unit/api/widgets.ts';

interface Context {
  world: World;
  home: Awaited<ReturnType<typeof kubectlHome>>;
  close(): Promise<void>;
}
const test = suite<Context>('kubectl streams');

test.before(async (context) => {
  const world = await startWorld();
  const api = createApi({
    store: await MemoryCluster.open(),
    kinds,
    agents: world.agents,
    nodeHealth: new TestHealth(),
    clock: systemClock,
    random: systemRandom,
    logger: silentLogger,
    serviceCidr: '10.43.0.0/16',
    nodePortRange: { from: 30_000, to: 32_767 },
  });
  await api.bootstrap(AbortSignal.timeout(240_000));
  const client = api.client();
  const spec = { nodeName: 'n1', containers: [{ name: 'app', image: 'x' }] };
  const created = await client.create(pods, { metadata: { name: 'web' }, spec }, { namespace: 'default' });
  await client.update(pods, { ...created, status: { phase: 'Running' } }, { namespace: 'default', subresource: 'status' });
  const ca = await testCa();
  const admin = await ca.issue('CN=admin, O=system:masters');
  const server = await ca.issue('CN=server');
  const port = await api.listen({ host: '127.0.0.1', port: 0, tls: { ca: ca.ca, ...server } });
  context.world = world;
  context.home = await kubectlHome({ port, issuer: ca, admin } as unknown as ListeningApi);
  context.close = async () => {
    await context.home.close();
    await api.close();
    await world.close();
  };
});
test.after(async ({ close }) => close());

for (const kubectl of kubectls()) {
  const version = basename(kubectl);

  test(`${version}: exec gives output, error output and exit code`, async ({ world, home }) => {
    world.onSession = (session) => {
      session.write(channels.stdout, 'out\n');
      session.write(channels.stderr, 'err\n');
      session.end(exited(3));
    };
    const ran = await home.run(kubectl, ['exec', 'web', '--', 'false']);
    assert.is(ran.code, 3);
    assert.is(ran.out, 'out\n');
    assert.match(ran.err, /^err\ncommand terminated with exit code 3\n$/);
  });

  test(`${version}: exec -i passes input and its end, and output far above any window`, async ({ world, home }) => {
    const large = 'x'.repeat(500_000);
    world.onSession = async (session) => {
      session.write(channels.stdout, await session.stdinText());
      session.end();
    };
    const ran = await home.run(kubectl, ['exec', '-i', 'web', '--', 'cat'], large);
    assert.is(ran.code, 0, ran.err);
    assert.is(ran.out.length, large.length);
  });

  test(`${version}: attach and logs`, async ({ world, home }) => {
    world.onSession = (session) => {
      session.write(channels.stdout, session.url);
      session.end();
    };
    const attached = await home.run(kubectl, ['attach', 'web']);
    assert.match(attached.out, /\/attach\/default\/web\/app\?stdout=true&stderr=true$/, attached.err);
    const logs = await home.run(kubectl, ['logs', 'web', '--tail=5']);
    assert.is(logs.out, 'log of /logs/default/web/app?tailLines=5\n', logs.err);
  });
}

test.run();
