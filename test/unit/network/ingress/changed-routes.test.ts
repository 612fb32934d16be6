/** The commands sent to haproxy when routes change, with and without a reload. */

import * as assert from 'uvu/assert';
import { changesBetween, reachableState } from '../../../../src/network/ingress/haproxy-changes.ts';
import { type HaproxyState, haproxyState } from '../../../../src/network/ingress/haproxy-config.ts';
import { certificateFile } from '../../../../src/network/ingress/haproxy-settings.ts';
import { withBackendNames } from '../../../../src/network/ingress/haproxy-spares.ts';
import { asId } from '../../../../src/routing/checked.ts';
import { routingOf } from '../../../../src/routing/ingress/routing.ts';
import { test } from '../../../support/uvu.ts';

const settings = {
  ...{ dir: '/f', socket: '/s', metricsSocket: '/m', inner: '/i', scripts: '/x/', balancers: [], accessLog: false },
  systemCaFile: () => '',
};
const ingress = (name: string, annotations = {}) => {
  const backend = { service: { name, port: { number: 80 } } };
  const spec = { rules: [{ host: `${name}.test`, http: { paths: [{ path: '/', pathType: 'Prefix', backend }] } }] };
  return { metadata: { name, namespace: 'default', annotations }, spec } as never;
};
const state = (...ingresses: never[]) =>
  haproxyState(
    routingOf(ingresses, () => undefined),
    ({ service }) => [{ ip: `10.0.0.${service.length}`, port: 80 }],
    settings,
  );
const none = new Set<string>();
const commands = (...[before, after]: Parameters<typeof changesBetween>) =>
  changesBetween(before, after, none, settings)?.commands.map(({ text }) => text);

test('new backends are served by spare ones', () => {
  const before = state(ingress('a'));
  const after = state(ingress('a'), ingress('bb'));
  assert.is(changesBetween(before, after, none, settings), undefined);
  const { state: first, spares } = reachableState(before, after, new Map());
  assert.equal(commands(before, first, none, settings), [
    'add server spare_1/10.0.0.2:80 10.0.0.2:80 pool-purge-delay 100ms pool-conn-name var(txn.pool)',
    'set server spare_1/10.0.0.2:80 state ready',
    'add map /f/prefix.map 80|bb.test/ spare_1',
    'add map /f/prefix.map 443|bb.test/ spare_1',
  ]);
  // The backend keeps its spare when another is added, whatever their order.
  const { state: second, spares: both } = reachableState(first, state(ingress('aaa'), ingress('a'), ingress('bb')), spares);
  assert.equal(
    commands(first, second, none, settings)?.map((text) => text.split(' ').slice(0, 3).join(' ')),
    ['add server spare_10/10.0.0.3:80', 'set server spare_10/10.0.0.3:80', 'add map /f/prefix.map', 'add map /f/prefix.map'],
  );
  const gone = commands(second, reachableState(second, before, both).state, none, settings) ?? [];
  assert.ok(gone.includes('del map /f/prefix.map 80|bb.test/'));
});

test('a new path waits for the reload if a backend that comes with it guards something', () => {
  const before = state(ingress('a'));
  const guarded = ingress('ccc', { 'nginx.ingress.kubernetes.io/whitelist-source-range': '10.0.0.0/8' });
  const reachable = reachableState(before, state(ingress('a'), ingress('bb'), guarded), new Map());
  assert.equal([commands(before, reachable.state, none, settings), reachable.isComplete], [[], false]);
});

test('added backends need no reload while there are spare ones, but a removed or changed one does', () => {
  const numbered = (count: number) => state(...Array.from({ length: count }, (_, index) => ingress(`s${index}`)));
  const first = reachableState(numbered(2), numbered(3), new Map());
  assert.ok(first.isComplete);
  const isComplete = (after: HaproxyState) => reachableState(first.state, after, first.spares).isComplete;
  assert.equal([3, 67, 68].map(numbered).map(isComplete), [true, true, false]);
  for (const kept of ['s0', 's2']) assert.not(isComplete(state(ingress('s1'), ingress(kept), ingress('new'))));
  for (const name of ['default_s0_80', 'default_s2_80']) {
    const same = numbered(3);
    assert.not(isComplete({ ...same, backends: new Map(same.backends).set(name, '  mode tcp\n') }));
    assert.not(isComplete({ ...same, serverOptions: new Map(same.serverOptions).set(name, 'proto h2') }));
  }
});

test('the access log learns the name of a backend before requests reach its spare', () => {
  const logged = (...names: string[]) => {
    const routing = routingOf(
      names.map((name) => ingress(name)),
      () => undefined,
    );
    return haproxyState(routing, () => [], { ...settings, accessLog: true });
  };
  const { state: after } = reachableState(logged('a'), logged('a', 'b'), new Map());
  assert.is(commands(logged('a'), after, none, settings)?.[0], 'add map /f/names.map spare_1 default_b_80');
});

test('metrics name the backend that a spare serves, and omit unused spares', () => {
  const lines = (...proxies: string[]) => proxies.map((proxy) => `haproxy_backend_up{proxy="${proxy}",state="UP"} 1\n`).join('');
  const spares = new Map([['default_b_80', 'spare_1']]);
  const shown = withBackendNames(lines('default_a_80', 'spare_1', 'spare_10', 'spare_1_80'), spares);
  assert.is(shown, lines('default_a_80', 'default_b_80', 'spare_1_80'));
});

test('a new certificate needs no reload, and neither does the path that comes with it', () => {
  const shown = (name: string, host = `${name}.test`) => ({
    name: `default_${name}`,
    pem: `${name}\n`,
    hosts: [host, `*.${host}`],
  });
  const stateWith = (certificates: ReturnType<typeof shown>[], clients?: string) => {
    const routing = routingOf([ingress('a')], () => undefined);
    const all = certificates.map((one) => ({ ...one, ...(clients ? { clients } : {}) }));
    return haproxyState({ ...routing, certificates: all as never }, () => [], settings);
  };
  const before = stateWith([shown('b')]);
  const file = `/f/${certificateFile(asId('default_a'))}`;
  const after = stateWith([shown('a'), shown('b')]);
  assert.equal(commands(before, after, none, settings), [
    `new ssl cert ${file}`,
    `set ssl cert ${file} <<\na\n`,
    `commit ssl cert ${file}`,
    `add ssl crt-list /f/certificates-443.txt <<\n${file} a.test *.a.test\n`,
  ]);
  assert.is(reachableState(before, after, new Map()).state.files, after.files);
  for (const other of [stateWith([]), stateWith([shown('b', 'c.test')]), stateWith([shown('a'), shown('b')], 'authorities')])
    assert.is(changesBetween(before, other, none, settings), undefined);
});

test('many commands give way to a reload, but later if that would parse many certificates', () => {
  const needsReload = (certificates: number) => {
    const pems = new Map(Array.from({ length: certificates }, (_, index) => [`${index}.pem`, 'pem']));
    const withPods = (count: number): HaproxyState => {
      const addresses = Array.from({ length: count }, (_, index) => `10.0.0.1:${index + 1}`);
      return { ...state(ingress('a')), certificates: pems, servers: new Map([['default_a_80', addresses]]) };
    };
    return changesBetween(withPods(0), withPods(400), none, settings) === undefined;
  };
  assert.equal([0, 100].map(needsReload), [true, false]);
});

test.run();
