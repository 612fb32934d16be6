/** `why connection` reports "passes" only after real packets have passed, or adds that it could send none. */

import * as assert from 'uvu/assert';
import type { ConnectionResult, ConnectionTest } from '../../../../src/machinery/network/network-probe.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { explainer } from '../../../../src/why/index.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { suite } from '../../../support/uvu.ts';
import { testClient } from '../../api/test-client.ts';

const test = suite('why connection with real packets');
const paths = (outcome: 'ok' | 'small' | 'large') => [
  { node: 'a', ip: '10.42.0.3', outcome: 'ok' as const },
  { node: 'b', ip: '10.42.1.3', outcome },
];

async function explain(to: string, result: ConnectionResult | Error, mayExec = true) {
  const clock = new ManualClock();
  const client = await testClient();
  for (const [index, node] of ['a', 'b'].entries()) {
    await client.create(r.nodes, { metadata: { name: node } });
    const status = { phase: 'Running', podIP: `10.42.${index}.9` } as const;
    await client.put(r.pods, {
      metadata: { name: `p${node}`, namespace: 'default' },
      spec: { nodeName: node, containers: [] },
      status,
    });
  }
  Object.assign(client, { create: async () => ({ status: { allowed: mayExec } }) });
  const asked: [string, ConnectionTest][] = [];
  const response = await explainer({
    ...{ clock, decisions: async () => () => [], probePort: async () => 'open', usage: async () => ({ items: [], missing: [] }) },
    async callAgent({ nodeName, body }) {
      asked.push([nodeName, JSON.parse(Buffer.from(body).toString())]);
      if (result instanceof Error) throw result;
      return result;
    },
  })({ query: new URLSearchParams({ from: 'pa', to }), client, signal: new AbortController().signal });
  return { ...response, asked };
}

test("the client's node connects from the pod, and probes the server's node", async () => {
  const { state, asked } = await explain('pb:80', { connect: 'open', paths: paths('ok') });
  const connect = { pod: { namespace: 'default', name: 'pa' }, ip: '10.42.1.9', port: 80 };
  assert.equal([state, asked], ['passes', [['a', { connect, nodes: ['b'] }]]]);
});

test('what the packets meet decides', async () => {
  const labelOf = async (to: string, result: ConnectionResult) => (await explain(to, result)).label;
  assert.is(await labelOf('pb:80', { connect: 'lost', paths: paths('ok') }), 'times out');
  assert.is(await labelOf('pb:80', { connect: 'refused', paths: paths('ok') }), 'refused');
  assert.is(await labelOf('pb:80', { connect: 'open', paths: paths('large') }), 'loses large packets');
  assert.is(await labelOf('pb:80', { connect: 'open', paths: paths('small') }), 'passes');
  assert.is(await labelOf('pb:53/udp', { paths: paths('small') }), 'times out');
});

test('a caller who may not exec in the client gets only the probes', async () => {
  const { state, asked } = await explain('pb:80', { paths: paths('ok') }, false);
  assert.equal([state, asked], ['passes', [['a', { nodes: ['b'] }]]]);
});

test.run();
