/** The arguments and refusals of builds. */
import * as assert from 'uvu/assert';
import { type Backend, planBuilds } from '../../../../src/cli/compose/build-plan.ts';
import { withExplicitShell } from '../../../../src/cli/compose/dockerfile.ts';
import type { Converted } from '../../../../src/compose/convert.ts';
import { test } from '../../../support/uvu.ts';
import { converted, notesOf, podOf } from '../../compose/project-of.ts';

const project = (build: string) => converted(`services: {app: {build: {${build}}}, base: {build: base}, db: {image: db}}`);
const plan = ({ images }: Converted, backend: Backend) =>
  planBuilds({ backend, images, filesOf: ({ inlineDockerfile: text }) => ({ text }), warn() {} }, ['app'])[0]!;

test('merged files give the values that docker-compose 5.5.1 prints with build --print', () => {
  const first = `
services:
  base: {build: base}
  app:
    build:
      context: app
      dockerfile: ../D
      labels: [a=b, c]
      additional_contexts: {b: "service:base", i: "docker-image://alpine"}
      cache_from: ["type=local,src=x"]
      entitlements: [network.host]
      privileged: true
      extra_hosts: ["v6=[::1]"]
      no_cache_filter: [a]
      shm_size: 2gb
      ssh: [default, k=s.txt]
      ulimits: {nproc: 5, nofile: {soft: 1, hard: 2}}`;
  const second = `
services:
  base: {build: {target: z}}
  app: {build: {labels: {z: y}, ssh: {k: x}, additional_contexts: [n=x], extra_hosts: {q: 1.1.1.1}}}`;
  const { options, bases } = plan(converted(first, { files: { 'o.yaml': second }, merged: ['o.yaml'] }), 'buildkit');

  const expected = `--label=a=b --label=c= --label=z=y --label=com.docker.compose.project=shop --label=com.docker.compose.service=app
    --build-context=i=docker-image://alpine --build-context=n=/shop/x --shm-size=2147483648 --ulimit=nproc=5 --ulimit=nofile=1:2
    --add-host=v6:::1 --add-host=q:1.1.1.1 --ssh=default --ssh=k=/shop/x --cache-from=type=local,src=x
    --allow=network.host --allow=security.insecure --no-cache-filter=a --load --file=/shop/D`;
  assert.equal(options, expected.split(/\s+/));
  assert.is(bases.get('b')!.build.context, '/shop/base');
});

test('what cannot be built still converts, and its build is refused with the key', () => {
  const cases: [Backend, string][] = [
    ['buildkit', 'additional_contexts: [a=service:app]'],
    ['buildkit', 'additional_contexts: [a=service:db]'],
    ['buildkit', 'pull: true, additional_contexts: [a=service:base]'],
    ['buildkit', 'ulimits: {nofile: many}'],
    ['buildah', 'privileged: true, dockerfile_inline: RUN --security=insecure mount'],
    ['classic', 'ssh: [default]'],
  ];
  for (const [backend, build] of cases) {
    const found = project(build);
    assert.throws(() => plan(found, backend), new RegExp(`build\\.${build.split(':')[0]}`));
  }
});

test('keys that cannot change the image only get a warning', () => {
  const found = project('cache_to: [type=gha], isolation: default, provenance: true, sbom: true');
  assert.equal(plan(found, 'buildah').options, plan(project(''), 'buildah').options);
  assert.is(notesOf(found).filter((note) => note.includes('app.build.')).length, 4);
});

test('SHELL applies to later commands of its stage and of derived stages', () => {
  const start =
    'FROM a AS one\nCMD early\nSHELL ["bash", "-c"]\nRUN cat <<E\ncmd text\nE\nCMD ["exec"]\nFROM b\nCMD other\nFROM one\n';
  assert.is(withExplicitShell(`${start}entrypoint a \\\r\n# note\n"$b"\n`), `${start}ENTRYPOINT ["bash","-c","a \\"$b\\""]\n`);
});

test("a health check runs in the image's SHELL", () => {
  const imageFactsOf = () => ({ paths: [], isComplete: true, healthcheck: { test: [], shell: ['bash', '-c'] } });
  const found = converted('services: {app: {image: app, restart: always, healthcheck: {test: check}}}', { imageFactsOf });
  assert.equal(podOf(found, 'Deployment/app').spec!.containers[0]!.readinessProbe!.exec!.command, ['bash', '-c', 'check']);
});

test.run();
