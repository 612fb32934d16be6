/** The replication process across an upgrade. */
import { type Duplex, duplexPair } from 'node:stream';
import * as assert from 'uvu/assert';
import { errorCode } from '../../../../src/lib/errors.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { systemRandom } from '../../../../src/lib/random.ts';
import { systemClock } from '../../../../src/lib/time/clock.ts';
import { version } from '../../../../src/lib/version.ts';
import { MirrorProcess } from '../../../../src/storage/replication/agent/mirror-process.ts';
import { socketRpc } from '../../../../src/storage/replication/process/agent-connection.ts';
import type { AgentCalls } from '../../../../src/storage/replication/process/process-calls.ts';
import { keyFor } from '../../../../src/storage/replication/protocol/connection-keys.ts';
import { test } from '../../../support/uvu.ts';

const exposed = 'ab'.repeat(32);
const purpose = { file: 'a.ext4', term: 1 };

/** A node on which the process of an earlier release writes the volumes `served`. */
function upgradedNode(served: object[], earlier: object = { version: '1.0.0', hasPrivateSecret: true }) {
  const node = { secret: exposed, isAlive: true, starts: [] as string[], warnings: [] as string[] };
  let socket: Duplex | undefined;
  const newAgent = () => {
    const agent = new MirrorProcess({
      ...{ nodeName: 'a', address: '127.0.0.1', port: 1, dataDir: '/agent', volumes: '/volumes', replicasDir: '/replicas' },
      ...{ clock: systemClock, random: systemRandom, logger: silentLogger, keepFree: () => 0 },
      warnNode: (reason) => void node.warnings.push(reason),
      files: {
        ...{ exists: () => true, list: () => [], read: () => node.secret },
        write(_, content) {
          node.secret = String(content);
        },
      },
      launcher: {
        isAlive: async () => node.isAlive,
        diskBytes: async () => 1,
        async start(options) {
          node.starts.push(JSON.stringify(options));
          node.isAlive = true;
        },
        async signal() {
          node.isAlive = false;
          socket?.destroy();
        },
        async connect() {
          const [near, far] = duplexPair();
          const about = { port: 1, ...(node.starts.length > 0 ? { version, savesDeletedFiles: true } : earlier) };
          const done = () => 'done';
          socketRpc(far, { about: () => about, served: () => served, look: done, serve: done, scrub: done, fail: done });
          socket = near;
          return near;
        },
      },
    });
    agent.respond({} as AgentCalls);
    return agent;
  };
  return { node, newAgent };
}

const keyOf = async (agent: MirrorProcess) => (await agent.way(purpose.file, purpose.term)).key;

test('an upgrade replaces the exposed secret, and a restart of the agent keeps the new one', async () => {
  const { node, newAgent } = upgradedNode([]);
  const key = await keyOf(newAgent());
  assert.is.not(node.secret, exposed);
  assert.equal(key, keyFor(node.secret, purpose));
  assert.not.match(node.starts.join(), node.secret);

  assert.equal(await keyOf(newAgent()), key);
  assert.equal([node.starts.length, node.warnings], [1, []]);
});

const outcomes = (agent: MirrorProcess) =>
  Promise.all((['look', 'serve', 'scrub', 'fail'] as const).map((method) => agent.call(method, purpose.file).catch(errorCode)));

test('an unsupported process gets no new work, and is reported and kept until its last pod has left', async () => {
  const served = [purpose];
  const { node, newAgent } = upgradedNode(served);
  const agent = newAgent();
  await agent.served();
  await agent.served();
  assert.equal(await outcomes(agent), ['Volume', 'Volume', 'Volume', 'done']);
  assert.equal([node.starts, node.warnings], [[], ['ReplicationProcessOutdated']]);

  const ended = Promise.withResolvers<void>();
  agent.onEnd = ended.resolve;
  served.pop();
  await agent.served();
  await ended.promise;
  assert.equal(await outcomes(agent), ['done', 'done', 'done', 'done']);
  assert.is.not(node.secret, exposed);
});

test('an outdated process that speaks this protocol is used while it has pods', async () => {
  const { node, newAgent } = upgradedNode([purpose], { version: '1.1.0', savesDeletedFiles: true });
  const agent = newAgent();
  await agent.served();
  assert.equal([await outcomes(agent), node.starts, node.warnings], [['done', 'done', 'done', 'done'], [], []]);
});

test.run();
