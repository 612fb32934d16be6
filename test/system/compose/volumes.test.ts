/** `kontiki compose` on a real node: which data survives which operation. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { sourcesHere } from '../../../src/cli/compose/compose-files.ts';
import { manifestsText } from '../../../src/cli/compose/compose-text.ts';
import { convert } from '../../../src/compose/convert.ts';
import type { Pod } from '../../../src/machinery/kinds/types.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { execute, Lab, type Outcome } from '../../support/lab.ts';
import { test } from '../../support/uvu.ts';
import { busyboxLayer, dockerArchive, entry, image, layer, symbolicLink } from '../images/image-fixtures.ts';

const lab = new Lab();
const owner = { uid: 999, gid: 998 };
const idle = ['sh', '-c', 'trap exit TERM; while :; do busybox sleep 1; done'];

async function importImage(tag: string, volumes: string[], version = '1'): Promise<void> {
  const files = layer(
    entry('var/'),
    entry('var/db/', '', { ...owner, mode: 0o700 }),
    entry('var/db/version', version, { ...owner, mode: 0o640 }),
    entry('var/db/sub/', '', { ...owner, mode: 0o2750 }),
    entry('var/db/sub/same', '', { ...owner, mode: 0o640, type: '1', linkPath: 'var/db/version' }),
    symbolicLink('var/db/link', '/etc/hostname'),
    symbolicLink('alias', '/var/db'),
  );
  const run = { Cmd: idle, Env: ['PATH=/bin'], Volumes: Object.fromEntries(volumes.map((path) => [path, {}])) };
  const archive = dockerArchive(join(lab.dir, 'image.tar'), [{ image: image([busyboxLayer(), files], run), tags: [tag] }]);
  await lab.dev('image', 'import', archive);
}

test.before(async () => {
  await lab.up(1);
  await importImage('db:1', ['/var/db']);
  await importImage('db:2', ['/var/db/', '/more'], '2');
  await importImage('plain:1', []);
});
test.after(() => lab.down());

/** A project in a directory and a namespace of its own. */
async function project(namespace: string, directory = namespace) {
  const file = join(lab.dir, directory, 'compose.yaml');
  mkdirSync(join(lab.dir, directory), { recursive: true });
  if (directory === namespace) await lab.ok(['create', 'namespace', namespace]);
  const write = (services: Record<string, object>, rest: object = {}) => {
    const quick = Object.entries(services).map(([name, service]) => [name, { stop_grace_period: '0s', ...service }]);
    writeFileSync(file, JSON.stringify({ services: Object.fromEntries(quick), ...rest }));
  };
  const run = (...words: string[]): Promise<Outcome> =>
    execute('./kontiki', ['compose', '-f', file, ...words, '-n', namespace, '--volume-size', '16Mi'], {
      env: lab.asAdministrator,
    });
  const ok = async (...words: string[]) => {
    const outcome = await run(...words);
    assert.is(outcome.code, 0, outcome.stderr + outcome.stdout);
    return outcome;
  };
  const pods = async (service: string): Promise<Pod[]> => {
    const labelSelector = `kontiki.io/compose-service=${service}`;
    const { items } = await lab.request((client) => client.list(r.pods, { namespace, labelSelector }));
    return items.filter(({ metadata }) => !metadata.deletionTimestamp);
  };
  const running = (service: string, index = 0) =>
    lab.eventually(`${service} runs`, async () => {
      const pod = (await pods(service))[index];
      return pod?.status?.containerStatuses?.[0]?.state?.running && pod;
    });
  const shell = async (service: string, script: string, index = 0) =>
    (await lab.ok(['exec', '-n', namespace, (await running(service, index)).metadata.name, '--', 'sh', '-c', script])).trim();
  const claims = async () => {
    const { items } = await lab.request((client) => client.list(r.persistentVolumeClaims, { namespace }));
    return items
      .filter(({ metadata }) => !metadata.deletionTimestamp)
      .map(({ metadata }) => metadata.name.replace(/-\w{8}-/, '-'));
  };
  const up = (services: Record<string, object>, rest?: object, ...words: string[]) => {
    write(services, rest);
    return ok('up', ...words);
  };
  return { file, write, run, ok, up, pods, running, shell, claims };
}

test("anonymous volumes start with the image's files, and outlive everything but down --volumes", async () => {
  const { up, ok, shell, running, claims } = await project('life');
  const volumes = ['/state', { type: 'volume', target: '/alias' }];
  await up({ db: { image: 'db:1', volumes, restart: 'always' }, web: { image: 'plain:1' } });
  assert.equal(await claims(), ['anonymous-db-0']);
  assert.equal(
    (await shell('db', 'cd /var/db; busybox stat -c "%n %u:%g %a %Y" . version sub; busybox readlink link')).split('\n'),
    ['. 999:998 700 1000000000', 'version 999:998 640 1000000000', 'sub 999:998 2750 1000000000', '/etc/hostname'],
  );
  assert.is(await shell('db', 'busybox stat -c %h /var/db/sub/same; ls -A /state'), '2');
  await shell('db', 'echo a > /state/mine; echo b > /var/db/mine; busybox rm /var/db/link');
  const isKept = async (after: string) =>
    assert.is(
      await shell('db', 'cat /state/mine /var/db/mine /var/db/version; echo; echo /var/db/l*'),
      'a\nb\n1\n/var/db/l*',
      after,
    );

  const { name } = (await running('db')).metadata;
  await lab.kubectl(['exec', '-n', 'life', name, '--', 'busybox', 'kill', '1']);
  await lab.eventually('a restart', async () => (await running('db')).status?.containerStatuses?.[0]?.restartCount || undefined);
  await isKept('a container restart');
  await lab.ok(['delete', 'pod', '-n', 'life', name]);
  await isKept('a new pod');
  const { uid } = (await running('db')).metadata;
  await ok('up');
  assert.is((await running('db')).metadata.uid, uid);
  await up({ db: { image: 'db:2', volumes: volumes.toReversed(), environment: { A: '1' } } });
  await isKept('another image');
  await up({ db: { image: 'db:2', volumes, scale: 2 } });
  await isKept('scaling');
  assert.is(await shell('db', 'ls /state; cat /var/db/version', 1), '2');
  await ok('down');
  await up({ db: { image: 'db:2', volumes } });
  await isKept('down');

  await ok('down', '--volumes');
  assert.equal(await claims(), []);
  await ok('up');
  assert.is(await shell('db', 'ls /state; cat /var/db/version'), '2');
  await ok('down', '--volumes');
});

test('a running service can gain and lose anonymous volumes, and a mount at a VOLUME replaces it', async () => {
  const { up, ok, shell, claims } = await project('changes');
  const named = { volumes: { data: {} } };
  await up(
    { web: { image: 'plain:1' }, db: { image: 'db:1', volumes: ['data:/var/db'] }, cache: { image: 'db:1', tmpfs: '/var/db' } },
    named,
  );
  assert.equal(await claims(), ['data']);
  const noCopy = { type: 'volume', target: '/var/db', volume: { nocopy: true } };
  await up({ web: { image: 'plain:1', volumes: [noCopy] }, db: { image: 'db:2', volumes: ['data:/var/db'] } }, named);
  assert.is(await shell('web', 'ls /var/db'), '');
  await shell('db', 'echo kept > /more/mine');
  await up({ web: { image: 'plain:1' }, db: { image: 'db:1', volumes: ['data:/var/db'] } }, named);
  await up({ db: { image: 'db:2', volumes: ['data:/var/db'] } }, named);
  assert.is(await shell('db', 'cat /more/mine'), 'kept');
  await ok('down', '--volumes');
  assert.equal(await claims(), ['anonymous-web-0']);
});

test('an image that cannot be read gets a volume, and does not replace one that runs', async () => {
  const { write, run, ok, shell, running, claims } = await project('late');
  write({ db: { image: 'late:1', pull_policy: 'never' } });
  assert.is((await run('up', '--timeout', '1s')).code, 1);
  assert.equal(await claims(), ['anonymous-db-0']);
  await importImage('late:1', ['/var/db']);
  await lab.ok(['delete', 'pod', '-n', 'late', '--all']);
  await shell('db', 'echo kept > /var/db/mine');
  await ok('up');
  const { uid } = (await running('db')).metadata;
  write({ db: { image: 'misspelt:1', pull_policy: 'never' } });
  assert.is((await run('up')).code, 1);
  assert.is((await running('db')).metadata.uid, uid);
  assert.is(await shell('db', 'cat /var/db/mine'), 'kept');
  await ok('down', '--volumes');
});

test('a container from convert, which has the data in its own layer, is not replaced', async () => {
  const { file, write, run, ok, shell, running, claims } = await project('earlier');
  write({ db: { image: 'db:1' }, web: { image: 'plain:1' } });
  const earlier = convert({ files: [file], volumeSize: '16Mi' }, sourcesHere);
  const apply = ['apply', '-n', 'earlier', '--server-side', '--field-manager=kontiki-compose', '-f', '-'];
  assert.is((await lab.kubectl(apply, { input: manifestsText(earlier) })).code, 0);
  await shell('db', 'echo kept > /var/db/mine');
  await lab.prints(/ImageVolumeNotKept/, ['get', 'events', '-n', 'earlier']);
  const { uid } = (await running('web')).metadata;
  assert.is((await run('up', '--isolate', '--force-recreate')).code, 1);
  assert.is(await shell('db', 'cat /var/db/mine'), 'kept');
  await lab.ok(['delete', '-n', 'earlier', 'deployment/db']);
  await ok('up', '--isolate');
  assert.is((await running('web')).metadata.uid, uid);
  assert.equal(await claims(), ['anonymous-db-0']);
  await ok('down', '--volumes');
});

test('another project of the same name removes nothing of the first', async () => {
  const [first, second] = [await project('same'), await project('same', 'elsewhere/same')];
  const named = { volumes: { data: {} } };
  await first.up({ db: { image: 'db:1', volumes: ['data:/data'] } }, named);
  const { uid } = (await first.running('db')).metadata;
  await second.up({ web: { image: 'plain:1', volumes: ['data:/data'] } }, named, '--remove-orphans');
  assert.is((await second.run('down', '--volumes')).code, 1);
  second.write({ web: { image: 'plain:1' } });
  await second.ok('down', '--volumes');
  assert.equal(await first.claims(), ['anonymous-db-0', 'data']);
  assert.is((await first.running('db')).metadata.uid, uid);
  await first.ok('down', '--volumes');
  assert.equal(await first.claims(), []);
});

test("an image's VOLUME gives a plain pod a mount, but no PVC", async () => {
  await lab.ok(['run', 'plain', '--image=db:1', '--image-pull-policy=Never']);
  await lab.ok(['wait', '--for=condition=Ready', 'pod/plain', '--timeout=200s']);
  assert.match(await lab.ok(['exec', 'plain', '--', 'cat', '/proc/mounts']), '/var/db');
  assert.is(await lab.ok(['get', 'pod', 'plain', '-o', 'jsonpath={.spec.volumes[*].persistentVolumeClaim}']), '');
});

test.run();
