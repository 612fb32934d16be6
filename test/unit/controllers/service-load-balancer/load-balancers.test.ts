/** LoadBalancer Services without a cloud provider, against the in-process API. */

import * as assert from 'uvu/assert';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { suite } from '../../../support/uvu.ts';
import { withControllers } from '../real-controllers.ts';

const test = suite('load balancers');
const inDefault = { namespace: 'default' };
const serviceOf = (name: string, spec: object = {}) => ({
  metadata: { name },
  spec: { type: 'LoadBalancer', ports: [{ port: 80 }], ...spec },
});
const node = (name: string, address: string) => ({
  metadata: { name },
  status: { addresses: [{ type: 'InternalIP', address }], conditions: [{ type: 'Ready', status: 'True' }] },
});

test('services get the nodes’ addresses, one service per port; other load balancer classes are left alone', () =>
  withControllers(async ({ client, make, check }) => {
    await make('Node', node('one', '192.0.2.1'));
    await make('Node', node('two', '192.0.2.2'));
    const addresses = async (name: string) => {
      const { status } = await client.get(r.services, name, inDefault);
      return (status?.loadBalancer?.ingress ?? []).map(({ ip }) => ip).join(' ');
    };
    await make('Service', serviceOf('web'));
    await check(async () => (await addresses('web')) === '192.0.2.1 192.0.2.2', 'web has addresses');

    await make('Service', serviceOf('rival'));
    await make('Service', serviceOf('foreign', { loadBalancerClass: 'example.com/other', ports: [{ port: 81 }] }));
    const eventMessages = async () => (await client.list(r.events)).items.map(({ message }) => message);
    const taken = 'failed to ensure load balancer: host port 80/TCP is used by Service default/web';
    await check(
      async () => (await eventMessages()).includes(`Error syncing load balancer: ${taken}`),
      'the rival is given the reason',
    );
    assert.is(await addresses('rival'), '');
    assert.ok((await eventMessages()).includes('Ensured load balancer'));
    await client.delete(r.services, 'web', inDefault);
    await check(async () => (await addresses('rival')) === '192.0.2.1 192.0.2.2', 'the port is free');
    assert.is(await addresses('foreign'), '');

    await make('Service', serviceOf('local', { externalTrafficPolicy: 'Local', ports: [{ port: 82 }] }));
    await make('EndpointSlice', {
      metadata: { name: 'local-1', labels: { 'kubernetes.io/service-name': 'local' } },
      addressType: 'IPv4',
      ports: [{ port: 8080 }],
      endpoints: [{ addresses: ['10.42.1.2'], nodeName: 'two', conditions: { ready: true } }],
    });
    await check(async () => (await addresses('local')) === '192.0.2.2', 'only where a pod is');
    await client.delete(r.nodes, 'two');
    await check(async () => (await addresses('rival')) === '192.0.2.1', 'a node that is gone serves nothing');
  }));

test('nodes that serve Ingresses on its port are not among its addresses; if none is left, that is reported', () =>
  withControllers(async ({ client, make, check }) => {
    const serve = (name: string, ports: string | null) =>
      client.patch(r.nodes, name, 'merge', { metadata: { annotations: { 'kontiki.io/served-ports': ports } } } as never);
    await make('Node', node('one', '192.0.2.1'));
    await make('Node', node('two', '192.0.2.2'));
    await make('Service', serviceOf('web'));
    const addresses = async () => {
      const { status } = await client.get(r.services, 'web', inDefault);
      return (status?.loadBalancer?.ingress ?? []).map(({ ip }) => ip).join(' ');
    };
    await serve('one', '80,443');
    await check(async () => (await addresses()) === '192.0.2.2', 'the other node is left');
    await serve('two', '80,443');
    await check(async () => (await addresses()) === '', 'none is left');
    const why = 'failed to ensure load balancer: host port 80/TCP is used by Ingresses or Gateways';
    const eventMessages = async () => (await client.list(r.events)).items.map(({ message }) => message);
    await check(
      async () => (await eventMessages()).includes(`Error syncing load balancer: ${why}`),
      'its owner is given the reason',
    );
    for (const name of ['one', 'two']) await serve(name, null);
    await check(async () => (await addresses()) === '192.0.2.1 192.0.2.2', 'the port is free');
  }));

test('ports held by host processes and pods stay theirs, and the service reports where', () =>
  withControllers(async ({ client, make, check }) => {
    const programs = (name: string, ports: string | null) =>
      client.patch(r.nodes, name, 'merge', { metadata: { annotations: { 'kontiki.io/taken-ports': ports } } } as never);
    for (const [name, address] of [
      ['one', '192.0.2.1'],
      ['two', '192.0.2.2'],
    ] as const)
      await make('Node', node(name, address));
    const addresses = async (name: string) =>
      ((await client.get(r.services, name, inDefault)).status?.loadBalancer?.ingress ?? []).map(({ ip }) => ip).join(' ');
    const eventMessages = async () => (await client.list(r.events)).items.map(({ message }) => message);
    await programs('one', '22,111');
    await make('Service', serviceOf('ssh', { ports: [{ port: 22, nodePort: 30_001 }], selector: { app: 'git' } }));
    await check(async () => (await addresses('ssh')) === '192.0.2.2', 'the node with an SSH server is left out');
    await check(
      async () => (await eventMessages()).includes('Another process is using port 22 on one. The Service is not served there'),
      'reported',
    );
    await programs('two', '22,30001');
    await check(async () => (await addresses('ssh')) === '', 'both nodes have one');
    const none = 'Error syncing load balancer: failed to ensure load balancer: Another process is using port 22 on one, two';
    await check(async () => (await eventMessages()).includes(none), 'its owner is given the reason');
    await check(
      async () => (await eventMessages()).includes('Another process is using port 30001 on two. The Service is not served there'),
      'node port',
    );

    const pod = (name: string, nodeName: string) => ({
      metadata: { name, labels: { app: name } },
      spec: { nodeName, containers: [{ name: 'c', image: 'a', ports: [{ containerPort: 80, hostPort: 8080 }] }] },
    });
    const status = { phase: 'Running', startTime: '2026-01-01T00:00:00Z' };
    for (const [name, on] of [
      ['edge', 'one'],
      ['web', 'two'],
    ] as const) {
      await make('Pod', pod(name, on));
      await client.patch(r.pods, name, 'merge', { status }, { ...inDefault, subresource: 'status' });
    }
    await make('Service', serviceOf('web', { ports: [{ port: 8080 }], selector: { app: 'web' } }));
    await check(async () => (await addresses('web')) === '192.0.2.2', 'its own pod is no obstacle, another one is');
    await check(
      async () =>
        (await eventMessages()).includes('A pod in namespace default is using port 8080 on one. The Service is not served there'),
      'reported',
    );
    for (const name of ['one', 'two']) await programs(name, null);
    await check(async () => (await addresses('ssh')) === '192.0.2.1 192.0.2.2', 'the servers have ended');
  }));

test('each service gets an address of the pool for itself, the one that it asks for if it is free', () =>
  withControllers(
    async ({ client, make, check }) => {
      const noPorts = { allocateLoadBalancerNodePorts: false };
      const address = async (name: string) =>
        (await client.get(r.services, name, inDefault)).status?.loadBalancer?.ingress?.[0]?.ip;
      const eventMessages = async () => (await client.list(r.events)).items.map(({ message }) => message);
      await make('Service', serviceOf('asks', { ...noPorts, loadBalancerIP: '192.0.2.11' }));
      await check(async () => (await address('asks')) === '192.0.2.11', 'the requested address');
      await Promise.all(['a', 'b', 'late'].map((name) => make('Service', serviceOf(name, noPorts))));
      const given = async () => (await Promise.all(['a', 'b', 'late'].map(address))).filter(Boolean).sort().join(' ');
      await check(async () => (await given()) === '192.0.2.10 192.0.2.12', 'two of the three');
      const none = 'Error syncing load balancer: failed to ensure load balancer: no free IP address in loadBalancer.addresses';
      await check(async () => (await eventMessages()).includes(none), 'the third is given the reason');
      await make('Service', serviceOf('elsewhere', { ...noPorts, loadBalancerIP: '192.0.2.99' }));
      await check(
        async () => (await eventMessages()).some((text) => text?.includes('192.0.2.99 is not in loadBalancer.addresses')),
        'reported',
      );
      await client.delete(r.services, 'asks', inDefault);
      await check(async () => (await given()) === '192.0.2.10 192.0.2.11 192.0.2.12', 'an address has become free');
    },
    { balancerAddresses: ['192.0.2.10-192.0.2.12'] },
  ));

test.run();
