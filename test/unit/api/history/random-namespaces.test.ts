/** Fills a namespace with objects of every kind in random states, deletes it, restores it and compares. */

import * as assert from 'uvu/assert';
import { kinds } from '../../../../src/api/kinds/index.ts';
import { runText, type SkipReason } from '../../../../src/history/client/restore-text.ts';
import { entriesOf } from '../../../../src/machinery/patches/apply/managers.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { ifFound } from '../../../../src/machinery/values/status.ts';
import { suite } from '../../../support/uvu.ts';
import { Choices } from '../../controllers/random/choices.ts';
import { examples, podTemplate } from '../kinds/examples.ts';
import { isStored } from '../kinds/support.ts';
import { type Loose, ownedBy, type RestoringApi, restoringApi, until } from './restoring-api.ts';

interface Sample {
  resource: r.Resource;
  name: string;
  fields: object;
  annotations?: Record<string, string>;
  /** Brings the new object into its state. */
  prepare?: () => Promise<unknown>;
  skipped?: SkipReason;
}

const firstSeed = Number(process.env.RESTORE_SEED ?? 12);
const seeds = Number(process.env.RESTORE_SEEDS ?? 3);
const managers = ['helm', 'kubectl', 'argocd'];

const test = suite<{ it: RestoringApi; custom: r.Resource[] }>('random namespaces');
test.before(async (context) => {
  context.it = await restoringApi();
  // Rules for built-in kinds must not apply to custom kinds of the same name.
  context.custom = await Promise.all(['Database', 'Service', 'Event', 'Job'].map((kind) => context.it.define(kind)));
});
test.after(({ it }) => it.close());

function everyKind(namespace: string): Sample[] {
  const special: Record<string, Partial<Sample>> = {
    Event: { fields: { involvedObject: { kind: 'Pod', name: 'web', namespace } }, skipped: 'event' },
    PodCertificateRequest: { skipped: 'generated' },
    ResourceQuota: { fields: { spec: { hard: { pods: '100' } } } },
  };
  return kinds
    .filter((kind) => kind.namespaced && isStored(kind))
    .map(({ group, versions, plural, kind }) => ({
      resource: { group, version: versions[0].name, resource: plural, kind, namespaced: true },
      name: plural,
      // Workloads must not select each other's pods.
      fields: JSON.parse(JSON.stringify(examples[kind]?.fields).replaceAll('"app":"web"', `"app":"${plural}"`)),
      ...special[kind],
    }));
}

function specialStates({ client }: RestoringApi, namespace: string, choices: Choices): Sample[] {
  const { spec } = podTemplate('Never');
  const patchPod = (name: string, subresource: string, patch: object) => () =>
    client.patch(r.pods, name, 'merge', patch, { namespace, subresource });
  const end = { status: { phase: choices.pick(['Succeeded', 'Failed']) } };
  const debug = { spec: { ephemeralContainers: [{ name: 'debug', image: 'debug:1' }] } };
  const endJob = async () => {
    const pod = await until(async () => (await client.list(r.pods, { namespace, labelSelector: 'job-name=ended' })).items[0]);
    await patchPod(pod.metadata.name, 'status', end)();
    await until(async () => (await client.get(r.jobs, 'ended', { namespace })).status?.conditions?.length);
  };
  const service = (fields: object) => ({ spec: { ports: [{ port: 80 }], ...fields } });
  const annotations = { 'kubernetes.io/service-account.name': 'default' };

  return [
    { resource: r.pods, name: 'ended', fields: { spec }, prepare: patchPod('ended', 'status', end), skipped: 'finished' },
    { resource: r.pods, name: 'debugged', fields: { spec }, prepare: patchPod('debugged', 'ephemeralcontainers', debug) },
    { resource: r.pods, name: 'pinned', fields: { spec: { ...spec, nodeName: 'one', terminationGracePeriodSeconds: 0 } } },
    {
      resource: r.jobs,
      name: 'ended',
      fields: { spec: { backoffLimit: 0, template: { spec } } },
      prepare: endJob,
      skipped: 'finished',
    },
    { resource: r.jobs, name: 'suspended', fields: { spec: { suspend: true, template: { spec } } } },
    { resource: r.services, name: 'pinned', fields: service({ clusterIP: `10.43.0.${20 + choices.int(100)}` }) },
    { resource: r.services, name: 'headless', fields: service({ clusterIP: 'None' }) },
    { resource: r.services, name: 'exposed', fields: service({ type: 'NodePort' }) },
    { resource: r.serviceAccounts, name: 'default', fields: { automountServiceAccountToken: false } },
    { resource: r.secrets, name: 'token', fields: { type: 'kubernetes.io/service-account-token' }, annotations },
    { resource: r.configMaps, name: 'frozen', fields: { immutable: true, binaryData: { key: 'AP8=' } } },
  ];
}

/** Creates the samples in random order, with random managers and owners. Marks some as being deleted. */
async function fill({ client }: RestoringApi, namespace: string, samples: Sample[], choices: Choices): Promise<void> {
  const owners: Loose[] = [];
  for (const left = [...samples]; left.length > 0;) {
    const [sample] = left.splice(choices.int(left.length), 1) as [Sample];
    const { resource, name, fields, annotations } = sample;
    const options = () => ({ namespace, fieldManager: choices.pick(managers) });
    const isPlain = name === resource.resource && !sample.skipped;
    const isTerminating = isPlain && resource.kind !== 'PersistentVolumeClaim' && choices.chance(0.1);
    const metadata = {
      name,
      labels: { team: `t${choices.int(9)}` },
      annotations: { ...annotations, note: `n${choices.int(9)}` },
      ...(owners.length > 0 && choices.chance(0.5) && ownedBy(choices.pick(owners))),
      ...(isTerminating && { finalizers: ['example.com/hold'] }),
    };
    const object = { apiVersion: r.apiVersionOf(resource), kind: resource.kind, metadata, ...fields };
    const isApplied = name === 'default' || choices.chance(0.5);
    const created = await (isApplied
      ? client.patch(resource, name, 'apply', object, options())
      : client.create(resource, object, options()));
    if (choices.chance(0.3)) await client.patch(resource, name, 'merge', { metadata: { labels: { edited: 'yes' } } }, options());
    await sample.prepare?.();

    if (isTerminating) {
      await client.delete(resource, name, { namespace });
      sample.skipped = 'terminating';
    }
    // A StatefulSet decides by itself which PVCs it owns.
    if (!sample.skipped && resource.kind !== 'StatefulSet') owners.push(created as Loose);
  }
}

const titleOf = ({ resource: { resource, group }, name }: Sample) => `${resource}${group && `.${group}`}/${name}`;

/** The objects without what the cluster assigns. Each uid is replaced by the title of its object. */
async function snapshot({ client }: RestoringApi, namespace: string, samples: Sample[]): Promise<Loose[]> {
  const objects = await Promise.all(samples.map(({ resource, name }) => client.get(resource, name, { namespace })));
  const titles = new Map(objects.map(({ metadata }, index) => [metadata.uid, titleOf(samples[index] as Sample)]));

  return objects.map((object) => {
    const copy = JSON.parse(JSON.stringify(object).replace(/[0-9a-f-]{36}/g, (uid) => titles.get(uid) ?? uid));
    const { metadata, spec } = copy;
    for (const field of ['resourceVersion', 'creationTimestamp', 'generation']) delete metadata[field];
    for (const name of ['deployment.kubernetes.io/revision', 'kubernetes.io/service-account.uid'])
      delete metadata.annotations[name];
    metadata.managedFields = entriesOf(copy).filter(({ manager }) => managers.includes(manager));
    if (copy.apiVersion === 'example.com/v1') return copy;

    delete copy.status;
    delete spec?.ephemeralContainers;
    if (metadata.name === 'token') delete copy.data;
    if (['services', 'exposed'].includes(metadata.name)) copy.spec = { ...spec, clusterIP: 'any', clusterIPs: 'any' };
    return copy;
  });
}

for (let seed = firstSeed; seed < firstSeed + seeds; seed++) {
  test(`seed ${seed}: each object is restored as it was, or named in the plan`, async ({ it, custom }) => {
    const { client } = it;
    const choices = new Choices(seed);
    const namespace = `seed-${seed}`;
    const fields = { spec: { clusterIP: 'own', selector: 'own' }, status: { completionTime: 'own' } };
    const samples: Sample[] = [
      ...everyKind(namespace),
      ...specialStates(it, namespace, choices),
      ...custom.map((resource) => ({ resource, name: resource.resource, fields })),
    ];
    await client.create(r.namespaces, { metadata: { name: namespace } });
    await until(() => ifFound(client.get(r.serviceAccounts, 'default', { namespace })));
    await fill(it, namespace, samples, choices);
    const kept = samples.filter(({ skipped }) => !skipped);
    const before = await snapshot(it, namespace, kept);

    await client.delete(r.namespaces, namespace);
    for (const { resource, name } of samples.filter(({ skipped }) => skipped === 'terminating'))
      await client.patch(resource, name, 'merge', { metadata: { finalizers: null } }, { namespace });
    await it.gone(r.namespaces, namespace);

    const revision = await it.defaultRevision(`ns/${namespace}`);
    const { steps, skipped = [] } = await it.plan(`ns/${namespace}`, revision);
    const reasons = new Map(skipped.map(({ object, reason }) => [object, reason]));
    for (const sample of samples) assert.is(reasons.get(titleOf(sample)), sample.skipped, titleOf(sample));
    const stored = (await it.history.stateAt(revision))
      .list('/registry/')
      .records.filter(({ key }) => key.split('/')[4] === namespace);
    assert.is(steps.filter(({ verb }) => verb === 'create').length + skipped.length, stored.length);

    const run = await it.restore(`ns/${namespace}`, revision);
    assert.is(run.state, 'done', runText(run));
    for (const [index, object] of (await snapshot(it, namespace, kept)).entries()) assert.equal(object, before[index]);
    await it.remove(r.namespaces, namespace);
  });
}

test.run();
