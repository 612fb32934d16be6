/** Docker's behavior as the manifests carry it: restarts, names, files, shared networks, and what is refused. */

import * as assert from 'uvu/assert';
import type { Job, NetworkPolicy } from '../../../src/machinery/kinds/kind-types.ts';
import type { Service } from '../../../src/machinery/kinds/types.ts';
import { test } from '../../support/uvu.ts';
import { converted, type Given, namesOf, notesOf, objectOf, optionsOf, podOf } from './project-of.ts';

const one = (fields: string, rest = '', given?: Given) =>
  converted(`services:\n  a: {image: x, ${fields}}\n${rest}`.replaceAll('§', '$'), given);
const volumesOf = (found: ReturnType<typeof one>) => podOf(found, 'Deployment/a').spec!.volumes;

test('a project name without a valid character is refused', () => {
  assert.throws(() => one('', 'name: магазин'), /is no project name/);
});

test('forms that Compose takes are accepted', () => {
  assert.is(objectOf<Service>(one('ports: ["§{BIND:-}:443:443"]'), 'Service/a-published').spec?.ports?.[0]?.port, 443);
  assert.ok(objectOf(one('ports: ["0:80"]'), 'Service/a-node-port'));
  const external = one(
    'volumes: ["dd:/d"], networks: [p]',
    'networks: {p: {external: {name: proxy}}}\nvolumes: {dd: {external: {name: data}}}',
  );
  const { metadata, spec } = podOf(external, 'StatefulSet/a');
  assert.is(spec?.volumes?.[0]?.persistentVolumeClaim?.claimName, 'data');
  assert.is(metadata.labels?.['network.compose.kontiki.io/proxy'], 'true');
  assert.is(podOf(one('privileged: yes'), 'Deployment/a').spec?.containers[0]?.securityContext?.privileged, true);
  assert.equal(podOf(one('extra_hosts: {nas: [10.0.0.2, "fd00::2"]}'), 'Deployment/a').spec?.hostAliases, [
    { ip: '10.0.0.2', hostnames: ['nas'] },
    { ip: 'fd00::2', hostnames: ['nas'] },
  ]);
  assert.ok(objectOf(one('', '---\nservices: {b: {image: y}}'), 'Deployment/b'));
  assert.is(volumesOf(one('volumes: ["/srv/§{COMPOSE_PROJECT_NAME}/data:/data"]'))?.[0]?.hostPath?.path, '/srv/shop/data');
});

test('mount propagation is kept as far as Kubernetes allows', () => {
  const of = (more: string) =>
    podOf(one(`volumes: ["/mnt:/mnt:rshared"]${more}`), 'Deployment/a').spec?.containers[0]?.volumeMounts?.[0]?.mountPropagation;
  assert.equal([of(', privileged: true'), of('')], ['Bidirectional', 'HostToContainer']);
  assert.is(one('volumes: ["/mnt:/mnt:rshared"]').notes.length, 2);
});

test('what would lose data or bypass a VPN is an error with its line, except for down', () => {
  for (const [fields, rest, line] of [
    ['volumes: ["v:/v"]', 'volumes: {v: {driver_opts: {type: cifs, device: //nas/photos, o: password=secret}}}', 3],
    ['volumes: ["v:/v"]', 'volumes: {v: {driver_opts: {type: ext4, device: /dev/sdb1}}}', 3],
    ['volumes: ["v:/v"]', 'volumes: {v: {driver: rclone}}', 3],
    ['volumes: ["a_b:/v", "a-b:/w"]', 'volumes: {a_b: , a-b: }', 3],
    ['volumes_from: [b]', '  b: {image: x}', 2],
    ['network_mode: "container:vpn"', '', 2],
    ['sysctls: [vm.max_map_count=1]', '', 2],
  ] as const) {
    assert.throws(() => one(fields, rest), new RegExp(`^compose.yaml:${line}: (?!.*secret)`), fields + rest);
    assert.ok(one(fields, rest, { isLenient: true }).objects.length > 0);
  }
});

test('a writable file stays the same file whatever it holds, and a private one never goes into a ConfigMap', () => {
  const of = (text: string, options = '') =>
    one(`volumes: ["./acme.json:/acme.json${options}"]`, '', {
      files: { 'acme.json': { kind: 'file', bytes: Buffer.from(text), mode: 0o600, uid: 5, gid: 6 } },
    });
  assert.equal(podOf(of(''), 'Deployment/a'), podOf(of('{"key":"private"}'), 'Deployment/a'));
  assert.equal(volumesOf(of(''))?.[1]?.hostPath, { path: '/shop/acme.json', type: 'File' });
  assert.equal(optionsOf(of(''), 'Deployment/a').hostFiles, [
    { volume: 'a-volume-1', from: 'a-file-1', mode: 0o600, uid: 5, gid: 6 },
  ]);
  const readOnly = of('private', ':ro');
  assert.equal(volumesOf(readOnly), [
    { name: 'a-file-1', secret: { secretName: 'a-file-1', items: [{ key: 'content', path: 'content', mode: 0o600 }] } },
  ]);
  assert.equal(optionsOf(readOnly, 'Deployment/a').owners, [{ volume: 'a-file-1', uid: 5, gid: 6 }]);
});

test('a container is restarted only according to its policy', () => {
  const of = (fields: string) => optionsOf(one(fields), 'Deployment/a').restartsMax;
  assert.equal(['', 'restart: "on-failure:3"', 'restart: always', 'restart: unless-stopped'].map(of), [
    0,
    3,
    undefined,
    undefined,
  ]);
  assert.is(of('restart: "no", scale: 2'), 0);
  assert.is(objectOf<Job>(one('restart: "no"'), 'Job/a').spec?.backoffLimit, 0);
});

test("the image's HEALTHCHECK counts, and service_healthy needs a check", () => {
  const waiting = '  b: {image: x, depends_on: {a: {condition: service_healthy}}}';
  const image = (...words: string[]): Given => ({
    imageFactsOf: () => ({ paths: [], isComplete: true, healthcheck: { test: words, timeoutMs: 2_000 } }),
  });
  const probeOf = (fields: string) =>
    podOf(one(fields, '', image('CMD', 'check')), 'Deployment/a').spec?.containers[0]?.readinessProbe;
  assert.equal(probeOf('healthcheck: {interval: 1s}'), {
    exec: { command: ['check'] },
    periodSeconds: 1,
    timeoutSeconds: 2,
    failureThreshold: 3,
  });
  assert.is(probeOf('healthcheck: {test: [NONE]}'), undefined);
  assert.equal(one('', waiting, image('CMD', 'check')).notes, []);
  assert.equal(notesOf(one('', waiting)), ['3 services.b.depends_on.a']);
  assert.throws(() => one('', waiting, image()), /^compose.yaml:3: /);
  const published = objectOf<Service>(one('ports: ["80:80"]', '', image('CMD', 'check')), 'Service/a-published');
  assert.is(published.spec?.publishNotReadyAddresses, true);
});

test('services that share a network namespace are one pod, and start in order', () => {
  const found = converted(`services:
  vpn: {image: x, healthcheck: {test: check}, restart: always}
  app: {image: x, network_mode: "service:vpn", depends_on: {vpn: {condition: service_healthy}, db: {}}}
  db: {image: x}
  web: {image: x, depends_on: [app]}`);
  assert.equal(
    podOf(found, 'Deployment/vpn').spec?.containers.map(({ name }) => name),
    ['vpn', 'app'],
  );
  assert.equal(optionsOf(found, 'Deployment/vpn', 'app').after, [{ container: 'vpn', healthy: true }]);
  const waits = (key: string) => podOf(found, key).metadata.annotations?.['kontiki.io/start-after'];
  assert.equal(['Deployment/vpn', 'Deployment/web'].map(waits), ['db=started', 'vpn=started']);
});

test('a dependency that would block a shared pod for ever is dropped, with a note', () => {
  const found = one('', '  app: {image: x, network_mode: "service:a", depends_on: [db]}\n  db: {image: x, depends_on: [a]}');
  assert.is(podOf(found, 'Deployment/a').spec?.schedulingGates, undefined);
  assert.equal(notesOf(found), ['3 services.app.depends_on.db']);
});

test("a policy admits the pods of other projects in the same network, also in another project's default network", () => {
  const wiki = one('networks: [p]', '  db: {image: x}\nnetworks: {p: {external: true, name: edge_default}}');
  const [rule] = objectOf<NetworkPolicy>(wiki, 'NetworkPolicy/a').spec!.ingress as { from: object[] }[];
  const label = 'network.compose.kontiki.io/edge_default';
  assert.equal(rule?.from[1], { podSelector: { matchLabels: { [label]: 'true' } } });
  assert.is(podOf(one('', 'name: edge'), 'Deployment/a').metadata.labels?.[label], 'true');
});

test('a named service comes with its dependencies and its profile, and leaves the others alone', () => {
  const rest = '  b: {image: x}\n  c: {image: x}';
  const found = one('profiles: [dev], depends_on: [b]', rest, { services: ['a'] });
  assert.equal(namesOf(found), ['Service/a---vip', 'Service/a', 'Service/b---vip', 'Service/b', 'Deployment/a', 'Deployment/b']);
  assert.equal(found.inactiveServices, ['c']);
  assert.throws(() => one('', rest, { services: ['d'] }), /no such service: d/);
});

test.run();
