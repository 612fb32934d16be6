import * as assert from 'uvu/assert';
import { knownAmong, linksAmong, meshMax, representedBy, servingApi } from '../../../src/records/links.ts';
import { test } from '../../support/uvu.ts';

const cluster = (workers: number) => [
  { id: 'holder', log: 'held' as const },
  { id: 'called', log: 'called' as const },
  { id: 'witness', log: 'witness' as const },
  ...Array.from({ length: workers }, (_, number) => ({ id: `worker-${number}`, log: 'none' as const })),
];

test('workers have links to each other in small clusters only, and none to a witness', () => {
  const small = linksAmong(cluster(meshMax - 3));
  assert.equal(small('worker-1').length, meshMax - 1);
  const large = linksAmong(cluster(meshMax - 2));
  assert.equal(large('worker-1'), ['holder', 'called']);
  assert.equal(large('witness'), ['holder', 'called', 'witness']);
  assert.is(large('holder').length, meshMax + 1);
  assert.equal(large('stranger'), []);
});

test('a member knows its links and itself, and one that was removed still knows whom to ask', () => {
  const known = (id: string, workers: number) => knownAmong(cluster(workers))(id).map((member) => member.id);
  assert.equal(known('worker-1', meshMax), ['holder', 'called', 'worker-1']);
  assert.equal(known('removed', meshMax), ['holder', 'called']);
  assert.equal(known('removed', 1), ['holder', 'called', 'worker-0']);
  assert.equal(known('witness', 1), ['holder', 'called', 'witness']);
});

test('each living worker of a large cluster has one member that answers for it', () => {
  const holders = ['a', 'b', 'c'].map((id) => ({ id, log: 'held' as const }));
  const members = [...holders, ...cluster(200).filter(({ log }) => log === 'none')];
  const workers = members.slice(3).map(({ id }) => id);
  const shares = (dead: string) =>
    ['a', 'b', 'c'].map((id) => (id === dead ? [] : representedBy(id, members, (other) => other !== dead)));
  for (const dead of ['nobody', 'b']) assert.equal(shares(dead).flat().sort(), workers.toSorted());
  assert.ok(shares('nobody').every((share) => share.length > 30));
  assert.equal(
    representedBy('worker-1', members, () => true),
    [],
  );
  assert.equal(
    representedBy('a', members.slice(0, 10), () => true),
    [],
  );
});

test('pods are routed to the API on workers in small clusters only, and never to a witness', () => {
  const serving = (workers: number) => servingApi(cluster(workers)).map((member) => member.id);
  assert.equal(serving(2), ['holder', 'called', 'worker-0', 'worker-1']);
  assert.is(serving(meshMax - 3).length, meshMax - 1);
  assert.equal(serving(1_021), ['holder', 'called']);
});

test.run();
