/** The leader tells each object what the nodes leave out of it. */

import * as assert from 'uvu/assert';
import { serviceNameLabel } from '../../../../src/machinery/network/slice-labels.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { localNameAnnotation } from '../../../../src/routing/local-name.ts';
import { test } from '../../../support/uvu.ts';
import { withControllers } from '../real-controllers.ts';

const namespace = 'default';
const times = <T>(length: number, make: (index: number) => T) => Array.from({ length }, (_, index) => make(index));
const ports = (count: number) => times(count, (index) => ({ name: `p${index}`, port: 1 + index }));
const ips = (count: number) => times(count, (index) => `198.18.${index >> 8}.${index & 255}`);

test('each affected object gets one Event', () =>
  withControllers(async ({ client, make, check }) => {
    const service = (name: string, spec: object, annotations = {}) => make('Service', { metadata: { name, annotations }, spec });
    const slice = (name: string, body: object) => {
      const metadata = { name, labels: { [serviceNameLabel]: name } };
      return client.create(r.endpointSlices, { metadata, addressType: 'IPv4', ...body } as never, { namespace });
    };
    await service('fine', { ports: ports(2) }, { [localNameAnnotation]: 'fine' });
    await service('label', { type: 'ExternalName', externalName: `${'x'.repeat(64)}.example` });
    await service('mdns', { ports: ports(1) }, { [localNameAnnotation]: 'two words' });
    await service('wide', { ports: ports(200) });
    await slice('wide', { endpoints: ips(900).map((ip) => ({ addresses: [ip] })) });
    await slice('port', { ports: [{ port: 70_000 }] });

    const from = times(4_000, () => ({ podSelector: {} }));
    await client.create(r.networkPolicies, { metadata: { name: 'peers' }, spec: { ingress: [{ from }] } } as never, {
      namespace,
    });
    const rules = times(257, (index) => ({ host: `h${index}.local` }));
    await client.create(r.ingresses, { metadata: { name: 'hosts' }, spec: { rules } }, { namespace });
    const containers = [{ name: 'c', image: 'c', ports: [{ containerPort: 80, hostPort: 80, hostIP: 'localhost' }] }];
    await make('Pod', { metadata: { name: 'host-ip' }, spec: { containers } });

    const events = async () => (await client.list(r.events, { fieldSelector: 'reason=NotApplied' })).items;
    await check(async () => (await events()).length >= 7, 'the Events');

    // Later changes repeat none of them.
    const metadata = { labels: { changed: 'yes' } };
    for (const name of ['label', 'wide']) await client.patch(r.services, name, 'merge', { metadata }, { namespace });
    await slice('last', { ports: [{ port: -1 }] });
    await check(async () => (await events()).length >= 8, 'the last Event');

    const reported = (await events()).map(({ involvedObject: { kind, name }, count = 1 }) => `${kind} default/${name} ${count}`);
    const affected = [
      ...['EndpointSlice default/last', 'EndpointSlice default/port', 'Ingress default/hosts', 'NetworkPolicy default/peers'],
      ...['Pod default/host-ip', 'Service default/label', 'Service default/wide'],
    ];
    assert.equal(reported.sort(), [...affected, 'Service default/mdns'].map((one) => `${one} 1`).sort());
    assert.ok((await events()).some(({ message }) => message?.includes('spec.containers[0].ports[0].hostIP')));
  }));

test.run();
