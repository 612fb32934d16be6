/** What `kontiki compose up` and `down` remove. */

import * as assert from 'uvu/assert';
import { leftOver, removedByDown } from '../../../src/compose-engine/planning/removal-plan.ts';
import { keyOf, type Made } from '../../../src/compose-engine/project/project-objects.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { test } from '../../support/uvu.ts';
import { converted, type Given } from '../compose/project-of.ts';

/** `directory`: null for a project of an earlier release. Plans use `kind`, not `resource`. */
const deployed = (file: string, directory: string | null = '/shop', given: Given = {}): Made[] =>
  converted(file, { profiles: ['*'], ...given }).objects.map((object) => ({
    resource: r.services,
    object: {
      ...object,
      metadata: { ...object.metadata, ...(directory && { annotations: { 'kontiki.io/compose-directory': directory } }) },
    },
  }));
const names = (made: Made[]) => made.map(({ object }) => keyOf(object).replace(/-\w{8}-/, '-'));
const volumes = (made: Made[]) => names(made).flatMap((name) => /^PersistentVolumeClaim\/(.*)/.exec(name)?.[1] ?? []);

const shop = `services:
  db: {image: a, volumes: ["data:/data", /state], scale: 2}
  debug: {image: a, profiles: [debug], volumes: ["dumps:/dumps", /state], configs: [tools]}
volumes: {data: {}, dumps: {}}
configs: {tools: {content: x}}`;
const other = 'services: {web: {image: a}}';

test('what a service no longer has is stale, a service that has left the file is an orphan, and volumes stay', () => {
  const before = deployed(`services:
  web: {image: a, ports: ["80:80"]}
  old: {image: a, volumes: ["data:/data", /state], configs: [site]}
volumes: {data: {}}
configs: {site: {content: x}}`);
  const { stale, orphans } = leftOver(
    converted('services: {web: {image: a, volumes: ["new:/data"]}}\nvolumes: {new: {}}'),
    before,
  );
  assert.equal(names(stale), ['Service/web-published', 'Deployment/web']);
  assert.equal(names(orphans), ['ConfigMap/site', 'Service/old---vip', 'Service/old', 'StatefulSet/old']);
});

test('services of an inactive profile or of another directory are no orphans, nor is what they mount', () => {
  assert.equal(leftOver(converted(shop), deployed(shop)), { stale: [], orphans: [] });
  assert.equal(leftOver(converted(other), deployed(shop, '/elsewhere/shop')), { stale: [], orphans: [] });
});

test('down --volumes removes only the volumes that the files and profiles use', () => {
  const removed = (file: string, directory?: null) =>
    volumes(removedByDown(deployed(shop, directory), { files: converted(file), isNamed: false, volumes: true }));
  assert.equal(removed(shop), ['data', 'anonymous-db-0', 'anonymous-db-1']);
  assert.equal(removed(shop, null), removed(shop));
  assert.equal(removed('services: {db: {image: a}}'), ['anonymous-db-0', 'anonymous-db-1']);
  assert.equal(removed(other), []);
  assert.equal(removed('services: {renamed: {image: a, volumes: ["new:/data", /state]}}\nvolumes: {new: {}}'), []);
  assert.equal(removed('services: {web: {image: a, volumes: ["data:/data"]}}\nvolumes: {data: {external: true}}'), []);
});

test('down without --volumes removes all else, and a name alone means the whole project', () => {
  const made = deployed(shop);
  for (const files of [converted(other), undefined]) {
    const removed = removedByDown(made, { files, isNamed: !files, volumes: false });
    assert.equal(volumes(removed), []);
    assert.is(removed.length, made.length - volumes(made).length);
  }
  assert.equal(removedByDown(made, { files: undefined, isNamed: true, volumes: true }), made);
});

test('volumes from another directory go only if the user names the project', () => {
  const made = deployed(shop, '/elsewhere/shop');
  assert.throws(() => removedByDown(made, { files: converted(shop), isNamed: false, volumes: true }), /\/elsewhere\/shop/);
  assert.is(volumes(removedByDown(made, { files: converted(shop), isNamed: true, volumes: true })).length, 3);
  assert.equal(removedByDown(made, { files: converted(other), isNamed: false, volumes: true }), []);
});

test.run();
