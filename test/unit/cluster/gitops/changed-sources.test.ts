/** The leader parses and tries only what has changed, and checks a source's limits while it reads. */
import * as assert from 'uvu/assert';
import { manifestStatus } from '../../../../src/cluster/gitops/report.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { test } from '../../../support/uvu.ts';
import { map, maps, namespace, type World, withGitOps } from './gitops-world.ts';

const problems = ({ store }: World) => manifestStatus(store).flatMap((source) => source.problems);
const json = (name: string, value: string) =>
  `${JSON.stringify({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name, namespace }, data: { value } })}\n---\n`;
const many = (count: number) => Array.from({ length: count }, (_, index) => json(`m${index}`, '')).join('');

/** Returns the number of parsed documents with content, and the objects that were tried. */
async function workFor(world: World, text: string): Promise<[number, string[]]> {
  Object.assign(world.work, { parsed: [], tried: [] });
  world.nodes.a.write('all.yaml', text);
  await world.settle();
  return [world.work.parsed.filter(Boolean).length, world.work.tried];
}

test('each document is parsed once, and a change parses and tries one', async () => {
  for (const document of [map, json]) {
    await withGitOps(async (world) => {
      const file = (value: string) => document('a', '1') + document('b', value) + document('c', '1');
      assert.equal(await workFor(world, file('1')), [3, ['a', 'b', 'c']]);
      assert.equal(await workFor(world, file('2')), [1, ['b']]);
      assert.equal((await world.find(r.configMaps, 'b'))?.data, { value: '2' });
      assert.equal(await workFor(world, `a: [\n---\n${file('2')}`), [1, []]);
      assert.equal(await workFor(world, `# moved\n---\n${file('2')}`), [1, []]);
      assert.equal([await world.maps(), world.pending(), problems(world)], ['a b c', {}, []]);
    });
  }
});

test('a refused change applies and prunes nothing, and names the line to which its document has moved', async () => {
  await withGitOps(async (world) => {
    const service = 'apiVersion: v1\nkind: Service\nmetadata:\n  name: web\nspec:\n  ports:\n    - port: 99999\n';
    await workFor(world, maps('a b c'));
    await workFor(world, maps('a b') + service);
    assert.match(problems(world)[0]!, /^all\.yaml:19: /);

    const [parsed] = await workFor(world, maps('a b d') + service);
    assert.match(problems(world)[0]!, /^all\.yaml:25: /);
    assert.equal([parsed, await world.maps()], [1, 'a b c']);
  });
});

test('a changed file is not done until the leader has applied it', async () => {
  await withGitOps(async (world) => {
    const isDone = () => manifestStatus(world.store)[0]?.isDone;
    await workFor(world, map('a', '1'));
    const states = [isDone()];

    await world.restart(async () => {
      world.nodes.a.write('all.yaml', map('a', '2'));
      await world.poll();
      await world.poll();
      states.push(isDone());
    });
    await world.settle();
    assert.equal([...states, isDone()], [true, false, true]);
  });
});

test('a changed CRD is refused if it invalidates an unchanged object', async () => {
  await withGitOps(async (world) => {
    const file = (isServed: boolean) => `${map('a')}apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: boats.example.com}
spec:
  group: example.com
  scope: Cluster
  names: {plural: boats, kind: Boat}
  versions:
  - {name: v1, served: ${isServed}, storage: true, schema: {openAPIV3Schema: {type: object}}}
  - {name: v2, served: true, storage: false, schema: {openAPIV3Schema: {type: object}}}
---
{apiVersion: example.com/v1, kind: Boat, metadata: {name: one}}
`;
    await workFor(world, file(true));
    const [, tried] = await workFor(world, file(false));
    assert.equal(new Set(tried), new Set(['boats.example.com']));
    assert.match(problems(world).join(), /^all\.yaml:18: Boat default\/one: /);
  });
});

test('nothing is applied if a change needs an unchanged object that was deleted', async () => {
  await withGitOps(async (world) => {
    const space = 'apiVersion: v1\nkind: Namespace\nmetadata: {name: sea}\n---\n';
    await workFor(world, space + map('a'));
    await world.client.delete(r.namespaces, 'sea');
    await world.settle();

    await workFor(world, space + map('a', '2') + map('b').replace(namespace, 'sea'));
    assert.equal([(await world.find(r.configMaps, 'a'))?.data, problems(world).length], [{ value: '1' }, 1]);
  });
});

test('reading ends at the first object past the limit, and a skipped file past it stops all pruning', async () => {
  await withGitOps(async (world) => {
    const { a } = world.nodes;
    a.write('other.yaml', maps('a b c'));
    const [parsed, tried] = await workFor(world, many(2_100) + map('c'));
    assert.equal([parsed, tried], [3 + 2_001, ['a', 'b', 'c']]);
    assert.match(problems(world).join(), /^all\.yaml: .* 2000 /);

    a.write('all.yaml.skip', '');
    a.write('other.yaml', maps('a b'));
    await world.settle();
    assert.equal(world.pending(), { 'ConfigMap shop/c': 'stay incomplete' });
  });
});

test('a file with many aliases is read, and the other files are applied', async () => {
  await withGitOps(async (world) => {
    const aliases = Array.from({ length: 9_000 }, (_, n) => `- &a${n} [x]\n- &b${n} [*a${n}]\n- *b${n}\n`).join('');
    world.nodes.a.write('other.yaml', map('other'));
    const [parsed] = await workFor(world, `apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\nx:\n${aliases}`);
    assert.equal([parsed, await world.maps(), problems(world).length], [2, 'other', 1]);
  });
});

test.run();
