/** The commands sent to haproxy when routes change, with and without a reload. */
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { changesBetween, interimState } from '../../../../src/agent/ingress/haproxy-changes.ts';
import { haproxyState } from '../../../../src/agent/ingress/haproxy-config.ts';
import { routingOf } from '../../../../src/routing/ingress/routing.ts';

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

test('new backends are served by spare ones until haproxy reloads', () => {
  const before = state(ingress('a'));
  const lent = new Map<string, string>();
  const after = state(ingress('a'), ingress('bb'));
  assert.is(changesBetween(before, after, none, settings), undefined);
  const first = interimState(before, after, lent);
  assert.equal(commands(before, first, none, settings), [
    'add server spare_1/10.0.0.2:80 10.0.0.2:80',
    'set server spare_1/10.0.0.2:80 state ready',
    'add map /f/prefix.map 80|bb.test/ spare_1',
    'add map /f/prefix.map 443|bb.test/ spare_1',
  ]);
  // The backend keeps its spare when another is added, whatever their order.
  const second = interimState(first, state(ingress('aaa'), ingress('a'), ingress('bb')), lent);
  assert.equal(
    commands(first, second, none, settings)?.map((text) => text.split(' ').slice(0, 3).join(' ')),
    ['add server spare_2/10.0.0.3:80', 'set server spare_2/10.0.0.3:80', 'add map /f/prefix.map', 'add map /f/prefix.map'],
  );
  const gone = commands(second, interimState(second, before, lent), none, settings) ?? [];
  assert.ok(gone.includes('del map /f/prefix.map 80|bb.test/'));
});

test('a new path waits for the reload if a backend that comes with it guards something', () => {
  const before = state(ingress('a'));
  const guarded = ingress('ccc', { 'nginx.ingress.kubernetes.io/whitelist-source-range': '10.0.0.0/8' });
  const interim = interimState(before, state(ingress('a'), ingress('bb'), guarded), new Map());
  assert.equal(commands(before, interim, none, settings), []);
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
    return haproxyState({ ...routing, certificates: all }, () => [], settings);
  };
  const before = stateWith([shown('b')]);
  const after = stateWith([shown('a'), shown('b')]);
  assert.equal(commands(before, after, none, settings), [
    'new ssl cert /f/default_a.pem',
    'set ssl cert /f/default_a.pem <<\na\n',
    'commit ssl cert /f/default_a.pem',
    'add ssl crt-list /f/certificates-443.txt <<\n/f/default_a.pem a.test *.a.test\n',
  ]);
  assert.is(interimState(before, after, new Map()).files, after.files);
  for (const other of [stateWith([]), stateWith([shown('b', 'c.test')]), stateWith([shown('a'), shown('b')], 'authorities')])
    assert.is(changesBetween(before, other, none, settings), undefined);
});

test.run();
