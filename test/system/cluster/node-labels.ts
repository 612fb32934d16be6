/** A node reacts to changes of its own labels at once. */
import type { Lab } from '../../support/lab.ts';
import type { AddTest } from './lanes.ts';

const apiVersion = 'gateway.networking.k8s.io/v1';
const port = 8082;
const items = [
  {
    ...{ apiVersion, kind: 'GatewayClass', metadata: { name: 'edge', annotations: { 'kontiki.io/machines': 'edge=yes' } } },
    spec: { controllerName: 'kontiki.io/gateway' },
  },
  {
    ...{ apiVersion, kind: 'Gateway', metadata: { name: 'edge' } },
    spec: { gatewayClassName: 'edge', listeners: [{ name: 'http', port, protocol: 'HTTP' }] },
  },
];

export function addNodeLabelTests(test: AddTest, lab: Lab): void {
  test('a node starts and stops serving a GatewayClass when its labels change', async () => {
    const listens = (peer: string, wanted: boolean) =>
      lab.eventually(`node ${peer} ${wanted ? 'at' : 'gone from'} the port`, async () => {
        return (await lab.on(peer, 'ss', '-Hltn', `sport = :${port}`)).includes(`:${port}`) === wanted ? true : undefined;
      });
    const [first = '', second = ''] = lab.state.peers.map(({ name }) => name);
    await lab.ok(['label', 'node', first, 'edge=yes']);
    await lab.ok(['apply', '-f', '-'], { input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items }) });
    await listens('1', true);
    await lab.ok(['label', 'node', second, 'edge=yes']);
    await listens('2', true);
    await lab.ok(['label', 'node', first, second, 'edge-']);
    await listens('1', false);
    await lab.ok(['delete', 'gateway/edge', 'gatewayclass/edge']);
  });
}
