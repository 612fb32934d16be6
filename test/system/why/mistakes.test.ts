/** `kontiki why` on real mistakes, which all run together on one node. */

import * as assert from 'uvu/assert';
import { explained } from '../../../src/cluster/alerts/explained.ts';
import { failingWorkloads } from '../../../src/cluster/problems/detectors/workloads.ts';
import type { RemedyCode } from '../../../src/machinery/diagnosis/advice.ts';
import { findingOn } from '../../../src/machinery/diagnosis/findings.ts';
import type { KubeObject } from '../../../src/machinery/kinds/types.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { claimNamesOf } from '../../../src/machinery/volumes/pod-claims.ts';
import { findingCode } from '../../../src/why/finding-fixes.ts';
import type { ClusterResponse, WhyResponse } from '../../../src/why/index.ts';
import { eventTimeMs } from '../../../src/why/sources.ts';
import { agreeingCodes } from '../../../src/why/warnings.ts';
import { create, isReady, rolledOut } from '../../support/api-objects.ts';
import { isLongForm } from '../../support/long-form.ts';
import { suite } from '../../support/uvu.ts';
import { remove, runCommand } from './changes.ts';
import { MistakeCluster, type User } from './cluster.ts';
import { healthy, mistakes } from './mistakes.ts';
import { deployment, image, ingress, namespace, object, service, shell } from './objects.ts';
import { assertRepairable, repair } from './outcome.ts';
import { nodeName, retained, staged } from './staged.ts';

const test = suite('why');
const lab = new MistakeCluster();
const responses = new Map<KubeObject, WhyResponse>();
const codesOf = ({ causes = [] }: Pick<WhyResponse, 'causes'>): string[] => [...new Set(causes.map(({ code }) => code))];

function respondWhen<T extends WhyResponse>(
  of: string,
  user: User,
  isSo: (result: T) => unknown,
  inNamespace?: string,
): Promise<T> {
  return lab.eventually(`${of} for ${user}`, async () => {
    const result = await lab.why<T>(of, user, inNamespace);
    if (!isSo(result)) throw new Error(result.text);
    return result;
  });
}

/**
 * The pods of a case and their PVCs get no advice to ask about each other. While one has not begun, its response has a cause that
 * agrees with its newest Warning Event.
 */
async function assertConsistent({ metadata }: KubeObject): Promise<void> {
  const { items } = await lab.request((client) => client.list(r.pods, { namespace, labelSelector: `app=${metadata.name}` }));
  const pending = items.filter(({ status }) => status?.phase === 'Pending');
  const claims = pending.flatMap(claimNamesOf).filter((name) => name !== 'absent');
  const named = [
    ...pending.map(({ metadata }) => ['Pod', metadata.name]),
    ...claims.map((name) => ['PersistentVolumeClaim', name]),
  ];

  for (const [kind, name] of named) {
    const fieldSelector = `involvedObject.kind=${kind},involvedObject.name=${name},type=Warning`;
    const events = await lab.request((client) => client.list(r.events, { namespace, fieldSelector }));
    const [newest] = events.items.sort((a, b) => eventTimeMs(b) - eventTimeMs(a));
    const observed = newest && findingCode(findingOn(newest));
    const allowed: readonly string[] | undefined = observed ? [observed] : agreeingCodes(newest?.reason ?? '');

    for (const user of ['administrator', 'edit'] as const) {
      const response = await lab.why(`${kind}/${name}`, user);
      assert.not.match(response.fixes.join(), 'kontiki why', response.text);
      if (allowed)
        assert.ok(codesOf(response).length > 0 && codesOf(response).every((code) => allowed.includes(code)), response.text);
    }
  }
}

test.before(async () => {
  await lab.prepare();
  await create(lab, ...healthy);
  await rolledOut(lab, 'web', namespace);
});
test.after(() => lab.down());

test('working objects have no cause and no fix, whatever the user may not read', async () => {
  await lab.eventually('an address', () =>
    lab.request(async (client) => (await client.get(r.ingresses, 'web', { namespace })).status?.loadBalancer?.ingress?.[0]),
  );
  await respondWhen('ing/web', 'edit', ({ state }) => state === 'served');
  for (const user of ['administrator', 'edit', 'view', 'lister'] as const) {
    for (const name of ['deploy/web', 'svc/web', 'ing/web']) {
      const { causes, fixes, text } = await lab.why(name, user);
      assert.equal([causes, fixes], [[], []], text);
    }
  }

  assert.is((await lab.why('cluster', 'administrator')).state, 'all is well');
  const elsewhere = await lab.why<ClusterResponse>('cluster', 'edit', 'default');
  assert.is.not(elsewhere.state, 'all is well');
  assert.ok(elsewhere.unread.includes('pods'));
});

test("why cluster lists workloads, Ingresses and Services, also for a namespace's user", async () => {
  const unknownError = shell('cat /optional.conf; echo FATAL: private-line >&2; exit 1');
  await create(lab, deployment('crashes', unknownError), ingress('dangling', 'absent', 80), service('astray', 'web', 81));

  for (const user of ['administrator', 'edit'] as const) {
    const { problems } = await respondWhen<ClusterResponse>('cluster', user, ({ problems }) => problems.length === 3);
    const found = Object.fromEntries(problems.map((problem) => [problem.name, codesOf(problem)]));
    assert.equal(found, { crashes: [], dangling: ['object-missing'], astray: ['wrong-port'] });
  }
});

test('an unknown error gets no fix; its log and files need their permissions', async () => {
  const isExamined = ({ log, checked }: WhyResponse) => log && checked?.includes('program');
  const { fixes, log } = await respondWhen('deploy/crashes', 'edit', isExamined);
  assert.equal([fixes, log?.lines.includes('FATAL: private-line')], [[], true]);

  assert.equal((await respondWhen('deploy/crashes', 'view', ({ log }) => log)).checked, ['status', 'log']);
  assert.equal((await respondWhen('deploy/crashes', 'lister', ({ checked }) => checked)).checked, ['status']);
});

test('the log of a failed version is shown after its pod is gone', async () => {
  const patch = { spec: { template: { spec: { containers: [{ name: 'app', command: ['sleep', '9999'] }] } } } };
  await lab.ok(['patch', 'deployment', 'crashes', '-n', namespace, '-p', JSON.stringify(patch)]);
  await rolledOut(lab, 'crashes', namespace);

  const { log } = await respondWhen('deploy/crashes', 'view', ({ log }) => log?.lines.includes('FATAL: private-line'));
  const gone = await respondWhen(`pod/${log?.pod}`, 'view', ({ state, decisions }) => state === 'gone' && decisions.length > 0);
  assert.equal(gone.log, log);
  assert.is(gone.decisions[0]?.namespaceUid, (await lab.request((client) => client.get(r.namespaces, namespace))).metadata.uid);
  for (const name of ['deploy/crashes', `pod/${log?.pod}`]) assert.is((await lab.why(name, 'lister')).log, undefined);
});

test('the API accepts the mistakes, and a pod is outdated only after its ConfigMap has changed', async () => {
  await create(lab, ...mistakes.flatMap(({ objects }) => objects));
  await lab.request(async (client) => {
    for (const name of ['old-variable', 'old-file']) {
      await lab.eventually(name, async () => isReady(await client.get(r.pods, name, { namespace })) || undefined);
      assert.equal((await lab.why(`pod/${name}`, 'edit')).causes, []);
    }
  });
  await lab.ok(['patch', 'configmap', 'edited', '-n', namespace, '-p', '{"data":{"mode":"new"}}']);
});

for (const { code, objects } of mistakes) {
  const subject = objects.at(-1)!;
  const { kind, metadata } = subject;
  const of = `${kind}/${metadata.name}`;

  test(`${of}: ${code}`, async () => {
    for (const user of ['administrator', 'edit'] as const) {
      const response = await respondWhen(of, user, (response) => codesOf(response).join() === code);
      assert.not.match(JSON.stringify(response), 'private-value');
      if (user === 'administrator') responses.set(subject, response);
    }
    assertRepairable(subject, responses.get(subject)!);
    await assertConsistent(subject);

    // With less evidence there may be no cause, or a more general one, but no other.
    const allowed = [code, 'login-failed', 'no-pods', 'image-not-pulled', 'unschedulable', 'setup-failed'];
    for (const user of ['view', 'lister'] as const) {
      const response = await respondWhen(of, user, (response) => codesOf(response).every((one) => allowed.includes(one)));
      assert.not.match(JSON.stringify(response), user === 'view' ? /private-value/ : /private-|"log":/);
    }
  });
}

test('an alert has the cause and the fix that why gives', async () => {
  const workload = await lab.request((client) => client.get(r.deployments, 'no-config-map', { namespace }));
  const [problem] = failingWorkloads([workload], new Map(), 0);
  const { causes = [] } = await lab.why('deploy/no-config-map', 'edit');

  const alert = await explained(problem!, (query) => lab.why(query.get('of')!, 'administrator', query.get('namespace')!));
  assert.match(alert.cause, causes[0]!.why);
  assert.match(alert.fix, causes[0]!.fix!);
});

test('a refused request is no cause once it is allowed', async () => {
  const roleRef = { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'view' };
  const subjects = [{ kind: 'ServiceAccount', name: 'default', namespace }];
  const binding = object('rbac.authorization.k8s.io/v1', 'RoleBinding', 'viewer', { roleRef, subjects });
  await create(lab, binding);
  assert.not.ok(codesOf(await lab.why('pod/no-role', 'edit')).includes('request-forbidden'));
  await remove(lab, binding);
});

/** The fixes that recreate no pod. */
const quickCodes: readonly RemedyCode[] = ['create-object', 'add-key', 'use-storage-class', 'label-node'];

test('each workload works after its fix', async () => {
  const fixable = [...responses].filter(([, { remedies = [] }]) =>
    remedies.some(({ code }) => isLongForm || quickCodes.includes(code)),
  );
  await Promise.all(fixable.map(([subject, response]) => repair(lab, subject, response)));
});

for (const { code = '', subject, before, after, isOfNode, undo } of isLongForm ? [retained, ...staged] : [retained]) {
  const of = `${subject.kind}/${subject.metadata.name}`;

  test(`${of} works after its fix`, async () => {
    await before?.(lab);
    await create(lab, subject);
    await after?.(lab);

    const isExplained = (response: WhyResponse) => codesOf(response).join() === code && response.remedies?.length;
    const response = await respondWhen(isOfNode ? `node/${nodeName}` : of, 'administrator', isExplained);
    assertRepairable(subject, response);
    await assertConsistent(subject);
    await repair(lab, subject, response);
    await undo?.(lab);
  });
}

test('a pod that runs the previous image of its tag is outdated, until its fix', async () => {
  await lab.importImage(image, { 'app/index.html': { text: 'new' } });
  const response = await respondWhen('deploy/web', 'edit', ({ causes }) => causes?.length);
  assert.equal(codesOf(response), ['image-changed']);

  await runCommand({ lab, command: response.remedies?.[0]?.command });
  await rolledOut(lab, 'web', namespace);
  assert.is(await lab.ok(['exec', 'deploy/web', '-n', namespace, '--', 'cat', '/app/index.html']), 'new');
});

test.run();
