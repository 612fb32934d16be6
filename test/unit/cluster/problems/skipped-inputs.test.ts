/** What a cluster does with objects that a daemon has crashed on. */
import * as assert from 'uvu/assert';
import { kinds } from '../../../../src/api/kinds/index.ts';
import { objectInput } from '../../../../src/api/objects/guarded-objects.ts';
import { skippedInputDetector } from '../../../../src/cluster/problems/detectors/skipped-inputs.ts';
import { FactCache, Facts, type NodeState } from '../../../../src/cluster/problems/facts.ts';
import { crashGuardOf, skippedInputs, skippedInputsMax } from '../../../../src/cluster/problems/skipped-inputs.ts';
import { version as release } from '../../../../src/lib/version.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import type { StatusError } from '../../../../src/machinery/values/status.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { bootstrappedCluster } from '../../api/bootstrapped-cluster.ts';
import { listeningApi } from '../../api/listening.ts';
import { MemoryCluster } from '../../api/memory-cluster.ts';
import { noCrashes, skip } from './skipping.ts';

const namespace = 'default';
const metadata = { name: 'bad' };
const admission = (kind: string, resource: string): r.Resource => ({
  ...{ group: 'admissionregistration.k8s.io', version: 'v1', namespaced: false },
  ...{ kind, resource },
});
const rules = [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['configmaps'] }];
const lenient = { failurePolicy: 'Ignore', matchConstraints: { resourceRules: rules } };

async function cluster() {
  const store = await bootstrappedCluster(Date.now());
  const crashGuard = crashGuardOf(store, noCrashes);
  const { api, close } = await listeningApi({ kinds, store, crashGuard });
  const client = api.client();
  const facts = () => new Facts({ store, crashGuard, clock: new ManualClock() } as unknown as NodeState, new FactCache(), false);
  return {
    ...{ api, client, facts },
    [Symbol.asyncDispose]: close,
    alerts: async () => (await skippedInputDetector.detect(facts())).map(({ about }) => about),
    blame: ({ group, resource }: r.Resource, key = 'bad') =>
      skip(store, objectInput(store.get(`/registry/${group}/${resource}/${key}`)!)),
    /** The status code of a create. */
    write: (resource: r.Resource) =>
      client.create(resource, { metadata: { generateName: 'a-' } } as never, { namespace }).then(
        () => 201,
        (error: StatusError) => error.code,
      ),
  };
}

const mutation = {
  patchType: 'JSONPatch',
  jsonPatch: { expression: '[JSONPatch{op: "add", path: "/data", value: {"a": "b"}}]' },
};
const hook = {
  ...{ name: 'a.example.com', rules, failurePolicy: 'Ignore', sideEffects: 'None', admissionReviewVersions: ['v1'] },
  clientConfig: { service: { namespace, name: 'none' } },
  matchConditions: [{ name: 'never', expression: 'false' }],
};
const admissions: [r.Resource, object, [r.Resource, object]?][] = [
  [
    r.validatingAdmissionPolicies,
    { spec: { ...lenient, validations: [{ expression: 'true' }] } },
    [admission('ValidatingAdmissionPolicyBinding', 'validatingadmissionpolicybindings'), { validationActions: ['Warn'] }],
  ],
  [
    admission('MutatingAdmissionPolicy', 'mutatingadmissionpolicies'),
    { spec: { ...lenient, reinvocationPolicy: 'Never', mutations: [mutation] } },
    [admission('MutatingAdmissionPolicyBinding', 'mutatingadmissionpolicybindings'), {}],
  ],
  [admission('ValidatingWebhookConfiguration', 'validatingwebhookconfigurations'), { webhooks: [hook] }],
  [admission('MutatingWebhookConfiguration', 'mutatingwebhookconfigurations'), { webhooks: [hook] }],
];

for (const [resource, fields, binding] of admissions) {
  test(`a skipped ${resource.kind} refuses the writes that it matches, until it is changed or deleted`, async () => {
    await using it = await cluster();
    const state = async () => [await it.write(r.configMaps), await it.write(r.secrets), await it.alerts()];
    await it.client.create(resource, { metadata, ...fields });
    if (binding) await it.client.create(binding[0], { metadata, spec: { policyName: 'bad', ...binding[1] } } as never);

    await it.blame(resource);
    assert.equal(await state(), [403, 201, [`${resource.kind} bad`]]);
    await it.client.patch(resource, 'bad', 'merge', { metadata: { annotations: { try: 'again' } } });
    assert.equal(await state(), [201, 201, []]);

    await it.blame(resource);
    await it.client.delete(resource, 'bad');
    assert.equal(await state(), [201, 201, []]);
  });
}

test('a skipped policy is not type-checked, and stays skipped when its status changes', async () => {
  await using it = await cluster();
  const policies = r.validatingAdmissionPolicies;
  const policy = await it.client.create(policies, { metadata, spec: { ...lenient, validations: [{ expression: 'true' }] } });
  await it.blame(policies);
  await it.client.patch(policies, 'bad', 'merge', { status: { observedGeneration: 1 } }, { subresource: 'status' });
  assert.throws(
    () => it.api.policyWarnings(policy),
    (error: StatusError) => error.code === 403,
  );
});

test('the objects of a skipped CRD can be read and deleted, but not written', async () => {
  await using it = await cluster();
  const names = { plural: 'gadgets', singular: 'gadget', kind: 'Gadget', listKind: 'GadgetList' };
  const versions = [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: { type: 'object' } } }];
  const spec = { group: 'example.com', scope: 'Namespaced', names, versions };
  const name = 'gadgets.example.com';
  const status = { acceptedNames: names, conditions: [{ type: 'Established', status: 'True' }] };
  const crds = r.customResourceDefinitions;
  await it.client.create(crds, { metadata: { name }, spec } as never);
  await it.client.patch(crds, name, 'merge', { status }, { subresource: 'status' });
  const gadgets: r.Resource = { group: 'example.com', version: 'v1', resource: 'gadgets', kind: 'Gadget', namespaced: true };
  await it.client.create(gadgets, { metadata }, { namespace });

  // Its rules are compiled again, as after a restart.
  await it.client.patch(crds, name, 'merge', { spec: { names: { shortNames: ['g'] } } });
  await it.blame(crds, name);
  assert.equal([await it.write(gadgets), await it.alerts()], [403, [`CustomResourceDefinition ${name}`]]);
  assert.is((await it.client.list(gadgets)).items.length, 1);
  await it.client.delete(gadgets, 'bad', { namespace });

  await it.client.patch(crds, name, 'merge', { metadata: { annotations: { try: 'again' } } });
  assert.equal([await it.write(gadgets), await it.alerts()], [201, []]);
});

test('detectors leave a skipped object out', async () => {
  await using it = await cluster();
  const spec = { defaultBackend: { service: { name: 'a', port: { number: 80 } } } };
  for (const name of ['bad', 'good']) await it.client.create(r.ingresses, { metadata: { name }, spec }, { namespace });
  await it.blame(r.ingresses, 'default/bad');
  assert.equal(await it.facts().derive(r.ingresses, (ingress) => [ingress.metadata.name]), ['good']);
  assert.equal(await it.alerts(), ['Ingress default/bad']);
});

test('a node skips its own culprit without a quorum, another release tries again, and the oldest records give way', async () => {
  const store = await MemoryCluster.open();
  const input = (id: string) => ({ id, version: () => '1' });
  const blamed = [
    { id: 'own', version: '1', release },
    { id: 'old', version: '1', release: '0.0.1' },
  ];
  const guard = crashGuardOf(store, { ...noCrashes, blamed: () => blamed });
  await skip(store, input('old'), '0.0.1');
  assert.equal([guard.isSkipped(input('own')), guard.isSkipped(input('old'))], [true, false]);

  for (let index = 0; index <= skippedInputsMax; index++) await skip(store, input(`file/${index}`));
  assert.is(skippedInputs(store).length, skippedInputsMax);
  assert.equal([guard.isSkipped(input('file/0')), guard.isSkipped(input('file/1'))], [false, true]);
});

test.run();
