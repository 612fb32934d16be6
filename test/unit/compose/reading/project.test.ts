/** Several files, variables, `extends`, `include` and profiles. */

import * as assert from 'uvu/assert';
import { ComposeError } from '../../../../src/compose/errors.ts';
import { readProject } from '../../../../src/compose/reading/project.ts';
import type { Deployment } from '../../../../src/machinery/kinds/types.ts';
import { test } from '../../../support/uvu.ts';
import { converted, namesOf, notesOf, objectOf, variablesOf } from '../project-of.ts';

const containerOf = (found: ReturnType<typeof converted>, name = 'web') =>
  objectOf<Deployment>(found, `Deployment/${name}`).spec!.template.spec!.containers[0]!;
const envOf = (found: ReturnType<typeof converted>) => variablesOf(found, 'Deployment/web');

test('variables have defaults, and .env counts less than what the person has set', () => {
  const text = (image: string) => `services: {web: {image: "${image}"}}`;
  const given = { files: { '.env': 'TAG=1\nUSER=file\n' }, environment: { USER: 'me', EMPTY: '' } };
  /** `§` stands for the dollar sign before a brace, which the linter takes for a forgotten template. */
  const image = (of: string) => containerOf(converted(text(of.replaceAll('§', '$')), given)).image;
  assert.is(image('a:$TAG'), 'a:1');
  assert.is(image('§{USER}'), 'me');
  assert.is(image('a:§{NONE:-§{TAG}}'), 'a:1');
  assert.is(image('a§{EMPTY-b}§{EMPTY:-c}§{TAG:+d}§{NONE+e}'), 'acd');
  assert.is(image('a$$TAG$'), 'a$TAG$');
  assert.throws(() => image('§{NONE:?say which}'), /compose.yaml:1: the variable NONE must be set: say which/);
  assert.throws(() => image('§{TAG'), /compose.yaml:1: unterminated \$\{/);
  assert.equal(notesOf(converted(text('a$NONE'), given)), ['1 NONE']);
});

test('a value that is reset needs no variables', () => {
  const found = converted(`services: {web: {image: a, environment: !reset ["A=\${NONE:?needed}", B=$NONE]}}`);
  assert.equal(envOf(found), {});
  assert.equal(notesOf(found), []);
});

test('a later file overrides an earlier one', () => {
  const found = converted(
    `services:
  web:
    image: a
    command: [a, b]
    environment: {A: 1, B: 2}
    volumes: ["/x:/data"]
    ports: ["80:80"]
    dns_search: [a.example]`,
    {
      merged: ['more.yaml'],
      files: {
        'more.yaml': `services:
  web:
    command: [c]
    environment: [B=3, C=4]
    volumes: ["/y:/data"]
    ports: !reset []
    dns_search: !override [b.example]`,
      },
    },
  );
  assert.equal(containerOf(found).args, ['c']);
  assert.equal(envOf(found), { A: '1', B: '3', C: '4' });
  const { volumes, dnsConfig } = objectOf<Deployment>(found, 'Deployment/web').spec!.template.spec!;
  assert.equal(
    volumes?.map(({ hostPath }) => hostPath?.path),
    ['/y'],
  );
  assert.equal(dnsConfig?.searches, ['b.example']);
  assert.equal(namesOf(found), ['Service/web---vip', 'Service/web', 'Deployment/web']);
  assert.match(found.notes[0]?.location.file ?? '', 'more.yaml');
});

test('a service extends another one, also of another file, whose paths count from there', () => {
  const found = converted(
    `services:
  web:
    extends: {service: base, file: common/base.yaml}
    environment: {B: 2}`,
    {
      files: {
        'common/base.yaml': 'services: {base: {extends: root, env_file: a.env}, root: {image: a, environment: {B: 1}}}',
        'common/a.env': 'A=1',
      },
    },
  );
  assert.equal(envOf(found), { A: '1', B: '2' });
  assert.throws(() => converted('services: {a: {image: x, extends: b}, b: {extends: a}}'), /extends itself/);
  assert.throws(() => converted('services: {a: {extends: b}}'), /compose.yaml:1: cannot extend the service b/);
});

const times = (count: number, text: (index: number) => string) => Array.from({ length: count }, (_, index) => text(index));
const tooLarge = /the project is larger than 64 MiB/;

test('a long chain of extends is no cycle, but one across files is', () => {
  const chain = times(40, (i) => `  s${i}: {extends: s${i + 1}, environment: {LAST: ${i}}}`).join('\n');
  const found = converted(`services:\n  web: {extends: s0}\n${chain}\n  s40: {image: a, environment: {FIRST: 40}}`);
  assert.equal(envOf(found), { FIRST: '40', LAST: '0' });

  const files = { 'b.yaml': 'services: {b: {extends: {file: compose.yaml, service: a}}}' };
  assert.throws(() => converted('services: {a: {extends: {file: b.yaml, service: b}}}', { files }), /extends itself/);
});

test('a file that is included along many paths does not multiply', () => {
  const levels = times(30, (i) => `include: [a${i + 1}.yaml, b${i + 1}.yaml]`);
  const last = 'services: {web: {image: a, ports: [{target: 80}], expose: [81]}}';
  const files = Object.fromEntries([...levels, last].flatMap((text, i) => ['a', 'b'].map((side) => [`${side}${i}.yaml`, text])));
  const { resolved } = converted('include: [a0.yaml]', { files: { ...files, '.env': 'A=1', 'b30.yaml': 'include: [a30.yaml]' } });
  assert.equal(resolved.services, { web: { image: 'a', ports: [{ target: 80 }, { target: 80 }], expose: [81, 81] } });
});

test('a file that is included again wins again', () => {
  const mounting = (source: string) => `services: {web: {image: a, volumes: ["${source}:/data"]}}`;
  const files = { 'a.yaml': mounting('/a'), 'b.yaml': mounting('/b'), 'all.yaml': 'include: [a.yaml, b.yaml, a.yaml]' };
  assert.equal(converted('include: [all.yaml]', { files }).resolved.services, { web: { image: 'a', volumes: ['/a:/data'] } });
});

test('what is nested too deeply or expands too far is refused by name', () => {
  const nested = (depth: number) => `services: {web: {image: "${'${A:-'.repeat(depth)}a${'}'.repeat(depth)}"}}`;
  assert.is(containerOf(converted(nested(100)), 'web').image, 'a');
  assert.throws(() => converted(nested(20_000)), /compose.yaml:1: variable references are nested more than 100 deep/);

  const chain = Object.fromEntries(times(101, (i) => `include: [${i + 1}.yaml]`).map((text, i) => [`${i}.yaml`, text]));
  assert.throws(() => converted('include: [0.yaml]', { files: chain }), /includes are nested more than 100 deep/);

  const doubling = `V0=x\n${times(40, (i) => `V${i + 1}=$V${i}$V${i}`).join('\n')}`;
  assert.throws(() => converted('services: {web: {image: a}}', { files: { '.env': doubling } }), tooLarge);
  assert.throws(() => converted('services: {web: {image: a, env_file: a.env}}', { files: { 'a.env': doubling } }), tooLarge);
  assert.throws(() => converted(`services: {${times(1_001, (i) => `s${i}: {image: a}`)}}`), /more than 1000 active services/);
});

test('the last of several services that extend each other wins, even if it repeats the first', () => {
  const found = converted(`services:
  root: {image: a, environment: [A=1], volumes: ["/srv/1:/data"]}
  base: {extends: root, environment: [A=2], volumes: ["/srv/2:/data"]}
  web: {extends: base, environment: [A=1], volumes: ["/srv/1:/data"]}`);
  const { volumes } = objectOf<Deployment>(found, 'Deployment/web').spec!.template.spec!;
  assert.equal([envOf(found), volumes?.map(({ hostPath }) => hostPath?.path)], [{ A: '1' }, ['/srv/1']]);
});

test('included files bring their services and variables', () => {
  const files = { 'db/compose.yaml': 'services: {db: {image: "db:$TAG"}}', 'db/.env': 'TAG=5' };
  const found = converted('include: [db/compose.yaml]\nservices: {web: {image: a}}', { files });
  assert.is(containerOf(found, 'db').image, 'db:5');
  assert.is(containerOf(converted('include: [db/compose.yaml]\nservices: {db: {image: a}}', { files }), 'db').image, 'a');
  assert.throws(() => converted('include: [compose.yaml]\nservices: {}'), /include cycle/);
});

test('only the services of chosen profiles run', () => {
  const text = 'services: {web: {image: a}, debug: {image: a, profiles: [dev]}}';
  const names = (profiles: string[]) => namesOf(converted(text, { profiles })).filter((name) => name.startsWith('Deployment/'));
  assert.equal(names([]), ['Deployment/web']);
  assert.equal(names(['dev']), ['Deployment/web', 'Deployment/debug']);
  assert.throws(() => converted('services: {a: {image: a, profiles: [x]}}'), /^compose.yaml: all services belong to/);
});

test('anchors may be used often, and a merged value has the line where it is used', () => {
  const services = Array.from({ length: 150 }, (_, index) => `  s${index}: {<<: *base}\n`).join('');
  const found = converted(`x-env: &env {A: 1}\nx-base: &base {image: a, environment: *env, ulimits: {}}\nservices:\n${services}`);
  assert.is(found.objects.length, 450);
  assert.is(notesOf(found)[1], '5 services.s1.ulimits');
});

test('an error is one sentence with its location', () => {
  assert.throws(() => converted('services:\n  web: nginx\n'), /^compose.yaml:2: /);
  assert.throws(() => converted('services:\n  web:\n    image: a\n    image: b\n'), /line 4: key "image" already set/);
  assert.throws(() => converted('services: ['), /^compose.yaml: yaml: /);
  assert.throws(() => converted('a: 1'), /^compose.yaml: no services are defined/);
  assert.throws(() => converted('services: {web: {image: a, ports: {a: 1}}}'), /^compose.yaml:1: expected a list/);
});

test('a name without an ASCII letter or digit is refused, and -p still reaches the project "compose"', () => {
  const find = (path: string) =>
    path.endsWith('.yaml') ? { kind: 'file' as const, bytes: Buffer.from('services: {a: {image: a}}') } : undefined;
  const nameIn = (directory: string, name?: string) =>
    readProject({ files: [`/${directory}/compose.yaml`], name }, { find, environment: {} }, () => {}).name;
  for (const [directory, name] of [['商店'], ['-_'], ['shop', '博客']])
    assert.throws(
      () => nameIn(directory!, name),
      (error: unknown) => error instanceof ComposeError,
    );
  assert.equal([nameIn('商店', 'compose'), nameIn('商店shop')], ['compose', 'shop']);
});

test.run();
