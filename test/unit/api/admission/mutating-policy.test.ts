/** MutatingAdmissionPolicy: mutations, their order, and the response when they fail. */

import * as assert from 'uvu/assert';
import type { MutatingAdmissionPolicy, MutatingAdmissionPolicyBinding } from '../../../../src/machinery/kinds/kind-types.ts';
import type { KubeObject, Pod } from '../../../../src/machinery/kinds/types.ts';
import { configMaps, pods, type Resource } from '../../../../src/machinery/resources/resources.ts';
import { suite } from '../../../support/uvu.ts';
import { failureOf, testRegistry, type Widget, widgets } from '../widgets.ts';

const test = suite('mutating admission policies');
const within = { namespace: 'default' };

const policies: Resource<MutatingAdmissionPolicy & KubeObject> = {
  group: 'admissionregistration.k8s.io',
  version: 'v1',
  resource: 'mutatingadmissionpolicies',
  kind: 'MutatingAdmissionPolicy',
  namespaced: false,
};
const bindings: Resource<MutatingAdmissionPolicyBinding & KubeObject> = {
  ...policies,
  type: undefined,
  resource: 'mutatingadmissionpolicybindings',
  kind: 'MutatingAdmissionPolicyBinding',
};

type Spec = Partial<NonNullable<MutatingAdmissionPolicy['spec']>>;

const apply = (expression: string) => ({ patchType: 'ApplyConfiguration', applyConfiguration: { expression } });
const patch = (expression: string) => ({ patchType: 'JSONPatch', jsonPatch: { expression } });
const ruleFor = (apiGroups: string[], resources: string[]) => ({
  resourceRules: [{ apiGroups, apiVersions: ['v1'], operations: ['CREATE', 'UPDATE'], resources }],
});
const ofWidgets = ruleFor(['test.kontiki'], ['widgets']);

/** A cluster with a policy for each spec, named a, b …, and its binding. */
async function cluster(...specs: Spec[]) {
  const made = await testRegistry();
  const { client } = made;
  for (const [index, spec] of specs.entries()) {
    const name = String.fromCharCode(97 + index);
    const policy = { metadata: { name }, spec: { matchConstraints: ofWidgets, reinvocationPolicy: 'Never', ...spec } };
    await client.create(policies, policy as never);
    const paramRef = spec.paramKind ? { paramRef: { name: 'sizes', parameterNotFoundAction: 'Deny' } } : {};
    await client.create(bindings, { metadata: { name }, spec: { policyName: name, ...paramRef } } as never);
  }
  const widget = (size: number, labels?: Record<string, string>) =>
    client.create(widgets, { metadata: { name: `w${size}`, labels }, spec: { size } } as Widget, within);
  return { ...made, widget };
}

test('an apply configuration sets fields and keeps the others', async () => {
  const expression = `Object{metadata: Object.metadata{labels: {'size': object.spec.size > 5 ? 'large' : 'small'}}}`;
  const { widget } = await cluster({ mutations: [apply(expression)] } as Spec);
  assert.equal((await widget(9, { a: 'b' })).metadata.labels, { a: 'b', size: 'large' });
  assert.equal((await widget(1)).metadata.labels, { size: 'small' });
});

test('a container is added to a pod that lacks it, by its name', async () => {
  const expression = `Object{spec: Object.spec{initContainers: [
    Object.spec.initContainers{name: 'mesh', image: 'mesh:1', restartPolicy: 'Always'}]}}`;
  const { client } = await cluster({
    matchConstraints: ruleFor([''], ['pods']),
    matchConditions: [{ name: 'lacks-it', expression: `!object.spec.?initContainers.orValue([]).exists(c, c.name == 'mesh')` }],
    mutations: [apply(expression)],
  } as Spec);
  const containers = [{ name: 'web', image: 'web:1' }];
  const imagesOf = ({ spec }: Pod) => spec?.initContainers?.map(({ name, image }) => `${name} ${image}`);
  const first = await client.create(pods, { metadata: { name: 'a' }, spec: { containers } }, within);
  assert.equal(imagesOf(first), ['mesh mesh:1']);
  const own = { containers, initContainers: [{ name: 'mesh', image: 'mesh:2' }] };
  assert.equal(imagesOf(await client.create(pods, { metadata: { name: 'b' }, spec: own }, within)), ['mesh mesh:2']);
});

test('a JSON patch changes what its test allows; each mutation sees what those before it did', async () => {
  const { widget } = await cluster({
    variables: [{ name: 'double', expression: 'object.spec.size * 2' }],
    mutations: [
      patch(`[JSONPatch{op: 'test', path: '/spec/size', value: 3}, JSONPatch{op: 'replace', path: '/spec/size', value: 4}]`),
      patch(`[JSONPatch{op: 'replace', path: '/spec/size', value: variables.double}]`),
      patch(`[JSONPatch{op: 'add', path: '/metadata/annotations', value: {}},
        JSONPatch{op: 'add', path: '/metadata/annotations/' + jsonpatch.escapeKey('example.com/a'), value: jsonpatch.escapeKey('a~b')}]`),
    ],
  } as Spec);
  const changed = await widget(3);
  assert.is(changed.spec?.size, 8);
  assert.equal(changed.metadata.annotations, { 'example.com/a': 'a~0b' });
  assert.is((await widget(1)).spec?.size, 2);
});

test('parameters give the values, and policies run in the order of their bindings', async () => {
  const bySize = patch(`[JSONPatch{op: 'replace', path: '/spec/size', value: int(params.data.least)}]`);
  const byOne = patch(`[JSONPatch{op: 'replace', path: '/spec/size', value: object.spec.size + 1}]`);
  const { client, widget } = await cluster(
    { paramKind: { apiVersion: 'v1', kind: 'ConfigMap' }, mutations: [bySize] } as Spec,
    { mutations: [byOne] } as Spec,
  );
  assert.match(
    (await failureOf(widget(1))).message,
    /policy 'a' with binding 'a' denied request: failed to configure binding: no params found/,
  );
  await client.create(configMaps, { metadata: { name: 'sizes' }, data: { least: '7' } }, within);
  assert.is((await widget(1)).spec?.size, 8);
});

test('a policy runs again after a later one has changed the object, if it asks for that', async () => {
  const mark = (reinvocationPolicy: string) => ({
    reinvocationPolicy,
    mutations: [patch(`object.spec.size > 5 ? [JSONPatch{op: 'replace', path: '/spec/size', value: 5}] : []`)],
  });
  const grow = { mutations: [patch(`[JSONPatch{op: 'replace', path: '/spec/size', value: 9}]`)] };
  assert.is((await (await cluster(mark('Never') as Spec, grow as Spec)).widget(1)).spec?.size, 9);
  assert.is((await (await cluster(mark('IfNeeded') as Spec, grow as Spec)).widget(1)).spec?.size, 5);
});

const failures: [why: string, mutation: object, message: RegExp][] = [
  [
    'a list that could only be replaced as a whole',
    apply(`Object{spec: Object.spec{containers: [Object.spec.containers{name: 'web', args: ['-v']}]}}`),
    /may not mutate atomic arrays, maps or structs: \.spec\.containers\[0\]\.args/,
  ],
  [
    'a type in the wrong place',
    apply(`Object{spec: Object.metadata{hostname: 'a'}}`),
    /type mismatch: unexpected type name "Object\.metadata", expected "Object\.spec"/,
  ],
  ['an unknown field', apply(`Object{spec: Object.spec{colour: 'red'}}`), /\.spec\.colour: field not declared in schema/],
  ['a path that is not there', patch(`[JSONPatch{op: 'remove', path: '/spec/colour'}]`), /JSON Patch: .*\/spec\/colour/],
  ['an error of the expression', patch(`[JSONPatch{op: 'add', path: '/a', value: object.spec.colour}]`), /no such key: colour/],
];
for (const [why, mutation, message] of failures) {
  test(`the write is refused for ${why}, unless failures are to be ignored`, async () => {
    const spec = { matchConstraints: ruleFor([''], ['pods']), mutations: [mutation] };
    const pod = { metadata: { name: 'a' }, spec: { containers: [{ name: 'web', image: 'web:1' }] } };
    const strict = await cluster(spec as Spec);
    const failure = await failureOf(strict.client.create(pods, pod, within));
    assert.match(failure.message, /^policy 'a' with binding 'a' denied request: /);
    assert.match(failure.message, message);
    const lenient = await cluster({ ...spec, failurePolicy: 'Ignore' } as Spec);
    assert.is((await lenient.client.create(pods, pod, within)).metadata.name, 'a');
  });
}

test('what a policy cannot mean is refused when it is written', async () => {
  const problem = async (spec: object) => (await failureOf(cluster(spec as Spec))).message;
  assert.match(await problem({ mutations: [] }), /spec\.mutations: Required value: mutations must contain at least one item/);
  assert.match(await problem({ mutations: [apply('object.spec')] }), /must evaluate to Object/);
  assert.match(await problem({ mutations: [patch('Object{}')] }), /must evaluate to list\(JSONPatch\)/);
  assert.match(
    await problem({ mutations: [{ ...apply('Object{}'), ...patch('[]') }] }),
    /spec\.mutations\[0\]\.applyConfiguration: Invalid value: .* must not be specified when patchType is JSONPatch/,
  );
  const [rule] = ofWidgets.resourceRules;
  const deleting = { resourceRules: [{ ...rule, operations: ['DELETE'] }] };
  assert.match(
    await problem({ matchConstraints: deleting, mutations: [apply('Object{}')] }),
    /resourceRules\.operations: Unsupported value: "DELETE"/,
  );
});

test('a result that repeats its parts fails before it is expanded', async () => {
  const value = `[dyn(1)]${'.map(x, dyn([x, x]))'.repeat(60)}`;
  const { widget } = await cluster({ mutations: [patch(`[JSONPatch{op: 'add', path: '/spec/a', value: ${value}}]`)] } as Spec);
  assert.is((await failureOf(widget(1))).reason, 'Invalid');
});

test.run();
