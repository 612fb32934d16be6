/** Which stored image a pod may get while its registry is down, as the API server reads it from the store. */
import * as assert from 'uvu/assert';
import { planStatus } from '../../../../src/controllers/replicaset/plan.ts';
import { serveStandIn } from '../../../../src/daemon/control/stand-in.ts';
import { suite } from '../../../support/uvu.ts';

const test = suite('stored images for unchecked tags');
const stored = new Map<string, Buffer>();
test.before.each(() => stored.clear());

const refused = { isRefused: true };
const containers = [{ name: 'main', image: 'app', imagePullPolicy: 'Always' }];
const is = (type: string, more = {}) => ({ conditions: [{ type, status: 'True', ...more }] });
const ownedBy = (kind: string, name: string, apiVersion = /Job/.test(kind) ? 'batch/v1' : 'apps/v1') => ({
  ownerReferences: [{ apiVersion, kind, name, uid: `uid-${name}`, controller: true }],
});

function put(resource: string, name: string, metadata: object, rest: object = {}): void {
  const object = { metadata: { name, uid: `uid-${name}`, ...metadata }, ...rest };
  stored.set(`/registry/${resource}/shop/${name}`, Buffer.from(JSON.stringify(object)));
}

function putPod(name: string, metadata: object, imageID = '', status = {}): void {
  put('core/pods', name, metadata, {
    spec: { containers },
    status: { containerStatuses: [{ name: 'main', imageID }], ...status },
  });
}

/** For a new pod with this metadata. */
function standIn(metadata: object): object {
  putPod('asking', metadata);
  const store = {
    get: (key: string) => (stored.has(key) ? { value: stored.get(key) } : undefined),
    list: (prefix: string) => ({ records: [...stored].flatMap(([key, value]) => (key.startsWith(prefix) ? { value } : [])) }),
  };
  return serveStandIn(store as never, new URLSearchParams({ pod: 'shop/asking', container: 'main' }));
}

test('a ReplicaSet gets nothing at first, then the image of its first pod, and after a failure any', () => {
  const owner = ownedBy('ReplicaSet', 'new');
  put('apps/replicasets', 'new', {});
  putPod('serving', ownedBy('ReplicaSet', 'old'), 'app@sha256:old', is('Ready'));
  assert.equal(standIn(owner), refused);

  putPod('first', owner, 'app@sha256:new');
  assert.equal(standIn(owner), { required: 'app@sha256:new' }, 'although it is not ready yet');

  const set = { metadata: {}, spec: { template: { spec: { containers } } } };
  const status = planStatus(set as never, [{ metadata: {}, status: is('Ready') } as never], 0, undefined);
  put('apps/replicasets', 'new', {}, { status });
  putPod('first', owner, 'app@sha256:new', is('Ready'));
  assert.equal(standIn(owner), { required: 'app@sha256:new' });

  putPod('first', owner, 'app@sha256:new');
  assert.equal(standIn(owner), {}, 'its node is lost');
  stored.delete('/registry/core/pods/shop/first');
  assert.equal(standIn(owner), {});
});

test('under a leader that marks no ReplicaSet, a complete rollout counts for its own revision', () => {
  const revision = (number: string) => ({ annotations: { 'deployment.kubernetes.io/revision': number } });
  for (const number of ['1', '2'])
    put('apps/replicasets', `web-${number}`, { ...revision(number), ...ownedBy('Deployment', 'web') });
  const responses = () => ['web-1', 'web-2'].map((name) => standIn(ownedBy('ReplicaSet', name)));

  put('apps/deployments', 'web', revision('1'), { status: is('Progressing', { reason: 'NewReplicaSetAvailable' }) });
  assert.equal(responses(), [{}, refused]);
  put('apps/deployments', 'web', revision('2'), { status: is('Progressing', { reason: 'ReplicaSetUpdated' }) });
  assert.equal(responses()[1], refused);
});

for (const [kind, prefix] of Object.entries({ StatefulSet: 'web-', DaemonSet: '' })) {
  test(`only the revision of a ${kind} that was available gets a stored image`, () => {
    const of = (hash: string) => ({ ...ownedBy(kind, 'web'), labels: { 'controller-revision-hash': hash } });
    put('apps/controllerrevisions', 'web-old', { ...of('old'), annotations: { 'kontiki.io/was-available': 'true' } });
    put('apps/controllerrevisions', 'web-new', of('new'));
    assert.equal(standIn(of(`${prefix}old`)), {});

    putPod('serving', of(`${prefix}old`), 'app@sha256:old', is('Ready'));
    assert.equal(standIn(of(`${prefix}new`)), refused);
  });
}

test("a new Job waits, its retry does not, and neither does a CronJob's template that has succeeded", () => {
  put('batch/jobs', 'migrate', {});
  assert.equal(standIn(ownedBy('Job', 'migrate')), refused);
  putPod('failed', ownedBy('Job', 'migrate'), 'app@sha256:a');
  assert.equal(standIn(ownedBy('Job', 'migrate')), { required: 'app@sha256:a' });

  const putJob = (name: string, args: string[], status = {}) =>
    put('batch/jobs', name, ownedBy('CronJob', 'nightly'), { spec: { template: { spec: { containers: [{ args }] } } }, status });
  const tonight = () => standIn(ownedBy('Job', 'tonight'));
  put('batch/cronjobs', 'nightly', {});
  putJob('tonight', ['a']);
  assert.equal(tonight(), refused);

  put('batch/cronjobs', 'nightly', {}, { status: { lastSuccessfulTime: '2026-01-01T00:00:00Z' } });
  assert.equal(tonight(), {}, 'it keeps no history');
  putJob('yesterday', ['a'], is('Complete'));
  assert.equal(tonight(), {});
  putJob('tonight', ['changed']);
  assert.equal(tonight(), refused);
});

test("a bare pod and an operator's pod get any stored image", () => {
  assert.equal([{}, ownedBy('StatefulSet', 'db', 'example.com/v1')].map(standIn), [{}, {}]);
});

test.run();
