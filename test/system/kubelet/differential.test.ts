/** The same pods run on Kontiki and on a kubelet with containerd, and see and do the same. KUBELET_SEED and KUBELET_ROUNDS choose others. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import * as assert from 'uvu/assert';
import { seededRandom } from '../../../src/lib/random.ts';
import { isLongForm } from '../../support/long-form.ts';
import { test } from '../../support/uvu.ts';
import { type Behavior, outcomesOf } from './behaviors/behavior.ts';
import { listedOutcomes } from './behaviors/exceptions.ts';
import { handlers } from './behaviors/handlers.ts';
import { images } from './behaviors/images.ts';
import { generatedOutput, logs } from './behaviors/logs.ts';
import { storage } from './behaviors/storage.ts';
import { streams } from './behaviors/streams.ts';
import { absent, type Difference, isExplained } from './exceptions.ts';
import { factsOf } from './facts.ts';
import { fixedSubjects, generateSubject, type Subject, sources } from './generator.ts';
import { buildImage } from './image.ts';
import { startKontiki, startKubernetes, type TestNode } from './nodes.ts';
import { create, type Observed, observe, observers } from './run.ts';

const firstSeed = Number(process.env.KUBELET_SEED ?? 1);
const rounds = Number(process.env.KUBELET_ROUNDS ?? 1);
const podsPerRound = 8;
/** The behaviors that need many pods are left out of CI. */
const isLong = isLongForm || process.env.KUBELET_SEED !== undefined;

const generated = Array.from({ length: rounds }, (_, round) => {
  const seed = firstSeed + round;
  const random = seededRandom(seed);
  const subjects = Array.from({ length: podsPerRound }, (_, index) => generateSubject(`pod-${seed}-${index}`, random));
  return { seed, subjects, output: generatedOutput(random) };
});
const behaviors = [streams, handlers, ...(isLong ? [logs, images, storage] : [])];

const dir = mkdtempSync(join(tmpdir(), 'kontiki-observer-'));
const nodes: TestNode[] = [];

test.before(async () => {
  const subjects = [...fixedSubjects, ...[...generated, ...behaviors].flatMap(({ subjects }) => subjects)];
  const files = { imageArchive: buildImage(dir, subjects), resolvConf: join(dir, 'resolv.conf') };
  writeFileSync(files.resolvConf, 'nameserver 10.99.0.2\nsearch . host.test. other.test\noptions edns0 ndots:3\n');

  for (const start of [startKontiki, startKubernetes]) nodes.push(await start(files));
  for (const node of nodes) await create(node, sources);
});

test.after(async () => {
  await Promise.all(nodes.map((node) => node.close()));
  rmSync(dir, { recursive: true });
});

function* differencesOf(subject: Subject, ours: Observed, theirs: Observed): Generator<Difference> {
  for (const observer of observers) {
    const ourFacts = factsOf(ours.reports[observer], ours.pod);
    const theirFacts = factsOf(theirs.reports[observer], theirs.pod);

    for (const fact of new Set([...ourFacts.keys(), ...theirFacts.keys()])) {
      const kontiki = ourFacts.get(fact) ?? absent;
      const kubernetes = theirFacts.get(fact) ?? absent;
      if (kontiki !== kubernetes) yield { subject, observer, fact, kontiki, kubernetes };
    }
  }
}

/** Returns what the pods saw on Kontiki. */
async function assertAlike(subjects: Subject[]): Promise<Observed[]> {
  const [ours, theirs] = await Promise.all(nodes.map((node) => observe(node, subjects)));
  for (const report of theirs!.flatMap(({ reports }) => Object.values(reports))) {
    assert.is(/^== .*(?=\n(==|$(?!\n)))/m.exec(report)?.[0], undefined, 'an empty section compares nothing');
  }

  const differences = subjects.flatMap((subject, index) => [...differencesOf(subject, ours![index]!, theirs![index]!)]);
  const unexpected = differences.filter((difference) => !isExplained(difference));
  const groups = Map.groupBy(unexpected, ({ fact, kontiki, kubernetes }) => `${fact}: ${kontiki}; the kubelet: ${kubernetes}`);
  const lines = [...groups].map(
    ([line, [first]]) => `${line}\n  in the ${first!.observer} report of ${JSON.stringify(first!.subject)}`,
  );
  assert.ok(lines.length === 0, `\n${lines.join('\n')}`);
  return ours!;
}

async function assertSameBehavior(behavior: Behavior): Promise<void> {
  const [ours, theirs] = await Promise.all(nodes.map((node) => outcomesOf(node, behavior)));

  const lines = Object.entries(theirs!).flatMap(([name, kubernetes]) => {
    const found = { kontiki: ours![name], kubernetes };
    const expected = listedOutcomes[name] ?? { kontiki: kubernetes, kubernetes };
    return isDeepStrictEqual(found, expected) ? [] : [`${name}: ${JSON.stringify(found)}`];
  });
  assert.ok(lines.length === 0, `\n${lines.join('\n')}`);
}

test('plain, privileged and capable pods see what they see on a kubelet, with the defaults of containerd 2', async () => {
  const observed = await assertAlike(fixedSubjects);

  const { pod, reports } = observed.find(({ pod }) => pod.metadata.name === 'profiler')!;
  const facts = factsOf(reports.container, pod);
  for (const call of ['bpf', 'perf_event_open', 'vmsplice', 'name_to_handle_at', 'process_vm_readv']) {
    assert.is(facts.get(`call ${call}(0,0)`), 'allowed', call);
  }
  for (const call of ['unshare(0,0)', 'io_uring_setup(0,0)', 'socket(38,9)', 'socket(40,9)', 'set_mempolicy_home_node(0,0)']) {
    assert.is(facts.get(`call ${call}`), '1', call);
  }
});

test("the Node has the kubelet's labels, and the role that installers add", async () => {
  const labelsOf = async (node: TestNode) => JSON.parse(await node.kubectl('get', 'node/solo', '--output=json')).metadata.labels;
  const [ours, theirs] = await Promise.all(nodes.map(labelsOf));

  assert.equal({ ...ours, ...theirs }, ours);
  assert.type(ours['node-role.kubernetes.io/control-plane'], 'string');
});

for (const { seed, subjects, output } of generated) {
  test(`the pods of seed ${seed} see what they see on a kubelet`, async () => {
    await assertAlike(subjects);
  });
  if (isLong) test(`${output.title} of seed ${seed} behave as on a kubelet`, () => assertSameBehavior(output));
}

for (const behavior of behaviors) test(`${behavior.title} behave as on a kubelet`, () => assertSameBehavior(behavior));

test.run();
