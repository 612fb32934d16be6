/** Who gets a port of a node's address: a Service, or the ingress server. */
import * as assert from 'uvu/assert';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import type { Node, Service } from '../../../../src/machinery/kinds/types.ts';
import { servedPortsAnnotation, takenAt } from '../../../../src/machinery/network/host-ports.ts';
import { PortOwners } from '../../../../src/network/ports/port-owners.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';

const address = '192.0.2.1';
const nodeServing = (ports?: string) =>
  ({
    metadata: { name: 'a', uid: 'a', annotations: { [servedPortsAnnotation]: ports } },
    status: { addresses: [{ type: 'InternalIP', address }] },
  }) as unknown as Node;

const balanced = (ip: string) =>
  ({ spec: { ports: [{ port: 80 }] }, status: { loadBalancer: { ingress: [{ ip }] } } }) as Service;
const external = { spec: { ports: [{ port: 80 }], externalIPs: [address] } } as Service;

function ownersOn(node: Node, services: Service[]) {
  const patches: unknown[] = [];
  const owners = new PortOwners({
    executor: { run: async () => ({ exitCode: 0, stdout: '' }) },
    client: { patch: async (...call: unknown[]) => patches.push(call[3]) },
    node: () => node,
    hostPorts: { all: () => [] },
    services: { addIndex: () => undefined, byIndex: () => services },
    serverPid: async () => undefined,
    clock: new ManualClock(),
    logger: silentLogger,
  } as never);
  return { owners, patches };
}

test('the first Ingress takes no port from a Service, until that gives it up', async () => {
  for (const holder of [balanced(address), external]) {
    const services = [holder];
    const { owners } = ownersOn(nodeServing(), services);
    assert.equal(await owners.claim([80, 443]), { usable: [443], taken: [80] });
    assert.ok(takenAt({ port: 80, protocol: 'TCP' }, [nodeServing('443')], [], services)?.everywhere);

    services.length = 0;
    assert.equal(await owners.claim([80, 443]), { usable: [80, 443], taken: [] });
  }
});

test('a Service on another address holds no port of the node', async () => {
  assert.equal((await ownersOn(nodeServing(), [balanced('192.0.2.9')]).owners.claim([80])).taken, []);
});

test('a later Service takes no port from the Ingresses, also not when the agent restarts', async () => {
  const { owners, patches } = ownersOn(nodeServing('80'), [external]);
  await owners.check();
  assert.equal(patches, []);
  assert.equal(
    [await owners.claim([80]), await owners.claim([80])].flatMap(({ taken }) => taken),
    [],
  );
  assert.is(takenAt({ port: 80, protocol: 'TCP' }, [nodeServing('80')], [], [external]), undefined);
});

test.run();
