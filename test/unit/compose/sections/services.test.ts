/** Where the names of a project lead. */
import * as assert from 'uvu/assert';
import type { Converted } from '../../../../src/compose/convert.ts';
import type { EndpointSlice, Service } from '../../../../src/machinery/kinds/types.ts';
import { ownNamesAnnotation } from '../../../../src/machinery/network/compose-services.ts';
import { Zone } from '../../../../src/network/dns/zone.ts';
import { staleFlows, udpTargets } from '../../../../src/network/pod/services/stale-flows.ts';
import { test } from '../../../support/uvu.ts';
import { converted, namesOf, objectOf } from '../project-of.ts';

const project = (more = '') => `services: {my_db: {image: db, container_name: sql, ${more}}}`;

/** Project N has the virtual IP 10.43.0.N and the pod 10.42.0.N. */
function resolverOf(projects: Converted[], hasVirtualIps = true) {
  const zone = new Zone('local', { hasVirtualIps });
  for (const [index, { objects }] of projects.entries()) {
    const slice = { addressType: 'IPv4', endpoints: [{ addresses: [`10.42.0.${index + 1}`] }] } as EndpointSlice;
    for (const service of objects.filter(({ kind }) => kind === 'Service') as Service[]) {
      const spec = { clusterIP: `10.43.0.${index + 1}`, ...service.spec };
      zone.set({ ...service, metadata: { ...service.metadata, namespace: 'x' }, spec }, spec.selector ? [slice] : []);
    }
  }
  return (name: string, client?: string) => {
    const { answers } = zone.resolve(`${name}.x.svc.local`, 'A', client)!;
    return answers.map((response) => 'data' in response && response.data).join();
  };
}

test('all names resolve to the virtual IP, except for its own pods and without the built-in service proxy', () => {
  const projects = [converted(project())];
  for (const name of ['my_db', 'my-db', 'sql']) {
    assert.is(resolverOf(projects)(name), '10.43.0.1');
    assert.is(resolverOf(projects)(name, '10.42.0.1'), '10.42.0.1');
    assert.is(resolverOf(projects, false)(name), '10.42.0.1');
  }
});

test('each project of a namespace finds its own virtual IP and replicas', () => {
  const first = converted(project());
  const resolve = resolverOf([first, converted(`name: wiki\n${project()}`, { deployed: first.objects })]);
  assert.equal([resolve('my_db'), resolve('tasks.my_db')], ['10.43.0.1', '10.42.0.1']);
  assert.equal([resolve('my_db.compose---wiki'), resolve('tasks.my_db.compose---wiki')], ['10.43.0.2', '10.42.0.2']);
});

test('a service that runs without a virtual IP gets one, and keeps its pods', () => {
  const before = converted(project('deploy: {endpoint_mode: dnsrr}'), { deployed: [] });
  assert.is(resolverOf([before])('sql'), '10.42.0.1');

  const adopted = converted(project(), { deployed: before.objects });
  assert.is(resolverOf([adopted])('sql'), '10.43.0.1');
  assert.equal(objectOf(adopted, 'Deployment/my-db'), objectOf(before, 'Deployment/my-db'));
});

test('a replica resolves a name to itself only if its health check uses that name', () => {
  const found = converted(project('scale: 2, healthcheck: {test: "curl http://sql:80/"}'));
  assert.is(objectOf(found, 'Service/my-db').metadata.annotations?.[ownNamesAnnotation], 'sql');
});

test('the longest service name still gives valid names', () => {
  const names = namesOf(converted(`services: {${'a'.repeat(63)}: {image: a}}`));
  assert.equal(
    names.map((name) => name.split('/')[1]!.length),
    [63, 63, 63],
  );
});

test('a UDP flow to a virtual IP is stale only once its pod has left', () => {
  const targets = udpTargets([], [{ ip: '10.43.0.1', protocol: 'all', port: 0, backends: [{ ip: '10.42.0.2', port: 0 }] }]);
  const flows = ['10.42.0.1', '10.42.0.2'].map((replySource) => ({ address: '10.43.0.1', port: 9, replySource, replyPort: 9 }));
  assert.equal(staleFlows(flows, targets, { addresses: [], podRanges: [] }), [flows[0]]);
});

test.run();
