/** Which objects are watched for a workload, and when a change to them replaces its pods. */

import * as assert from 'uvu/assert';
import { configRefsOf, mayTriggerRestart } from '../../../../src/controllers/restart-on-change/config-refs.ts';
import { Digests } from '../../../../src/controllers/restart-on-change/digests.ts';
import {
  compare,
  gather,
  needsRestart,
  seenAnnotation,
  seenBy,
  templateAnnotation,
  waitMs,
  withSeen,
} from '../../../../src/controllers/restart-on-change/plan.ts';
import type { Workload } from '../../../../src/controllers/workload.ts';
import type { PodSpec, Secret } from '../../../../src/machinery/kinds/types.ts';
import { ignoredReloaderAnnotations, isReloader, reloadRule } from '../../../../src/machinery/pods/reloader.ts';
import { test } from '../../../support/uvu.ts';

const everyReference: PodSpec = {
  initContainers: [{ name: 'first', envFrom: [{ secretRef: { name: 'init' } }] }],
  containers: [
    {
      name: 'web',
      env: [
        { name: 'A', valueFrom: { configMapKeyRef: { name: 'env', key: 'a' } } },
        { name: 'B', valueFrom: { secretKeyRef: { name: 'env', key: 'b' } } },
      ],
      envFrom: [{ configMapRef: { name: 'all' } }],
    },
  ],
  volumes: [
    { name: 'a', configMap: { name: 'files' } },
    { name: 'b', secret: { secretName: 'files' } },
    { name: 'c', projected: { sources: [{ configMap: { name: 'part' } }, { secret: { name: 'part' } }] } },
  ],
  imagePullSecrets: [{ name: 'registry' }],
};

function workload(annotations: Record<string, string>, spec = everyReference): Workload {
  const metadata = { name: 'web', namespace: 'default', annotations };
  return { apiVersion: 'apps/v1', kind: 'Deployment', metadata, spec: { template: { metadata: {}, spec } } };
}

const names = (annotations: Record<string, string>, hasReloader = false) =>
  configRefsOf(workload(annotations), hasReloader).map(
    ({ kind, name, needsMatch }) => `${kind}/${name}${needsMatch ? ' if it matches' : ''}`,
  );
const configMaps = ['ConfigMap/files', 'ConfigMap/part', 'ConfigMap/all', 'ConfigMap/env'];
const secrets = ['Secret/files', 'Secret/part', 'Secret/env', 'Secret/init'];

test('our annotation covers everything that containers see, however it is referenced, and decides alone', () => {
  assert.equal(names({ 'kontiki.io/restart-on-change': 'true' }), [...configMaps, ...secrets]);
  assert.equal(names({ 'kontiki.io/restart-on-change': 'true' }, true), [...configMaps, ...secrets]);
  assert.equal(names({ 'kontiki.io/restart-on-change': 'false', 'reloader.stakater.com/auto': 'true' }), []);
  assert.equal(names({}), []);
});

test("Reloader's annotations work as documented, unless Reloader itself runs", () => {
  assert.equal(names({ 'reloader.stakater.com/auto': 'true' }), [...configMaps, ...secrets]);
  assert.equal(names({ 'reloader.stakater.com/auto': 'true' }, true), []);
  assert.equal(names({ 'reloader.stakater.com/auto': 'false' }), []);
  assert.equal(names({ 'configmap.reloader.stakater.com/auto': 'true' }), configMaps);
  assert.equal(names({ 'secret.reloader.stakater.com/auto': 'true' }), secrets);
  const lists = { 'configmap.reloader.stakater.com/reload': 'all, other', 'secret.reloader.stakater.com/reload': 'x,' };
  assert.equal(names(lists), ['ConfigMap/all', 'ConfigMap/other', 'Secret/x']);
  const excluded = {
    'configmaps.exclude.reloader.stakater.com/reload': 'all,files',
    'secrets.exclude.reloader.stakater.com/reload': 'init',
  };
  assert.equal(names({ 'reloader.stakater.com/auto': 'true', ...excluded }), [
    ...['ConfigMap/part', 'ConfigMap/env'],
    ...['Secret/files', 'Secret/part', 'Secret/env'],
  ]);
  const search = { 'reloader.stakater.com/search': 'true' };
  assert.equal(
    names(search),
    [...configMaps, ...secrets].map((name) => `${name} if it matches`),
  );
  assert.equal(names({ ...search, 'reloader.stakater.com/auto': 'true' }), [...configMaps, ...secrets]);
  assert.is(names({ ...search, 'configmap.reloader.stakater.com/reload': 'all' })[0], 'ConfigMap/all');
});

test("Reloader's annotations count in the pod template, unless the workload has its own for that kind", () => {
  const inTemplate = (own: Record<string, string>) => {
    const web = workload(own);
    web.spec!.template.metadata = { annotations: { 'reloader.stakater.com/auto': 'True' } };
    return configRefsOf(web, false).map(({ kind, name }) => `${kind}/${name}`);
  };
  assert.equal(inTemplate({}), [...configMaps, ...secrets]);
  assert.equal(inTemplate({ 'configmap.reloader.stakater.com/reload': 'x' }), ['ConfigMap/x', ...secrets]);
  assert.equal(inTemplate({ 'reloader.stakater.com/auto': 'false' }), []);
});

test('a ConfigMap or Secret can keep out, and has to match where that is asked for', () => {
  const object = (annotations: Record<string, string>) => ({
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: 'a', annotations },
  });
  const plain = { kind: 'Secret', name: 'a' } as const;
  assert.ok(mayTriggerRestart(plain, object({})));
  assert.not(mayTriggerRestart(plain, object({ 'reloader.stakater.com/ignore': 'true' })));
  assert.not(mayTriggerRestart({ ...plain, needsMatch: true }, object({})));
  assert.ok(mayTriggerRestart({ ...plain, needsMatch: true }, object({ 'reloader.stakater.com/match': 'true' })));
});

test('Reloader is known by its image', () => {
  const runs = (image: string) => isReloader(workload({}, { containers: [{ name: 'a', image }] }));
  for (const image of ['ghcr.io/stakater/reloader:v1.4.0', 'reloader', 'mirror:5000/reloader@sha256:0']) assert.ok(runs(image));
  for (const image of ['web:1', 'shop/reloader-ui:1', 'reloader/web']) assert.not(runs(image));
});

test('only what was known before can have changed', () => {
  const web = { kind: 'ConfigMap', name: 'web' };
  const db = { kind: 'Secret', name: 'db' };
  const first = compare(undefined, [{ ...web, digest: 'a' }, db], 'k');
  assert.equal(first, { seen: { key: 'k', digests: { 'ConfigMap/web': 'a' } }, changed: [] });
  const second = compare(
    first.seen,
    [
      { ...web, digest: 'b' },
      { ...db, digest: 'x' },
    ],
    'k',
  );
  assert.equal(second.changed, [web]);
  // Deleted, then recreated with other content.
  const gone = compare(second.seen, [web, db], 'k');
  assert.equal(gone, { seen: second.seen, changed: [] });
  assert.equal(compare(gone.seen, [web, { ...db, digest: 'y' }], 'k').changed, [db]);
  assert.equal(compare(second.seen, [{ ...web, digest: 'c' }], 'another key').changed, []);
  assert.equal(compare(second.seen, [], 'k'), { seen: undefined, changed: [] });
});

test('changes are gathered until there are no more, but not for ever', () => {
  const seen = (digest: string) => ({ key: 'k', digests: { 'ConfigMap/web': digest } });
  const one = gather(undefined, seen('1'), workload({}), 0);
  assert.is(waitMs(one, 500), 1_500);
  assert.is(gather(one, seen('1'), workload({}), 1_000), one);
  const two = gather(one, seen('2'), workload({}), 1_000);
  assert.is(waitMs(two, 1_000), 2_000);
  assert.is(waitMs(gather(two, seen('3'), workload({}), 29_500), 29_500), 500);
  assert.ok(needsRestart(two, workload({})));
  assert.not(needsRestart(two, workload({}, { containers: [{ name: 'web', image: 'web:2' }] })));
});

test('the workload keeps what it has seen; only a restart changes its template, each time to another one', () => {
  const seen = { key: 'k', digests: { 'ConfigMap/web': 'a' } };
  const annotated = withSeen(workload({ other: 'stays' }), seen, false);
  assert.equal(seenBy(annotated), seen);
  assert.is(annotated.metadata.annotations?.other, 'stays');
  assert.equal(annotated.spec, workload({}).spec);
  const digestOf = ({ spec }: Workload) => spec?.template.metadata?.annotations?.[templateAnnotation];
  const once = withSeen(annotated, seen, true);
  const twice = withSeen(once, seen, true);
  assert.match(digestOf(once) ?? '', /^[0-9a-f]{16}$/);
  assert.is.not(digestOf(once), digestOf(twice));
  assert.equal(withSeen(annotated, undefined, false).metadata.annotations, { other: 'stays' });
  for (const text of ['no JSON', '7', 'null', '{"key":"k"}']) assert.is(seenBy(workload({ [seenAnnotation]: text })), undefined);
});

test('digests distinguish content, and reveal nothing without their key', () => {
  const secret = (name: string, password: string): Secret => {
    return { apiVersion: 'v1', kind: 'Secret', metadata: { name, namespace: 'default' }, data: { password } };
  };
  const digests = new Digests(Buffer.alloc(32, 1));
  const digest = digests.of(secret('db', 'MTIz'));
  assert.is(digests.of({ ...secret('db', 'MTIz'), metadata: { name: 'db', namespace: 'default', labels: { a: 'b' } } }), digest);
  assert.is.not(digests.of(secret('db', 'MTI0')), digest);
  assert.is.not(digests.of(secret('other', 'MTIz')), digest);
  const others = new Digests(Buffer.alloc(32, 2));
  assert.is.not(others.of(secret('db', 'MTIz')), digest);
  assert.is.not(others.id, digests.id);
});

test('patterns beyond the limits are ignored with a warning, and names still count', () => {
  const annotations = { 'configmap.reloader.stakater.com/reload': 'web-.*,(.?){1000},db' };
  const workload = { kind: 'Deployment', metadata: { name: 'web', annotations } };
  const { names, patterns } = reloadRule(workload, 'ConfigMap');
  assert.equal([names, patterns], [['db'], ['web-.*']]);
  assert.is(ignoredReloaderAnnotations(workload).length, 1);
});

test.run();
