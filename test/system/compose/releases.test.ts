/** Releases on a real node, for a user who has one namespace. test/unit/compose-engine has their rules. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { execute, Lab } from '../../support/lab.ts';
import { test } from '../../support/uvu.ts';

const lab = new Lab();
const namespace = 'team';
const env = { ...process.env, KUBECONFIG: join(lab.dir, 'ann.kubeconfig') };
const healthcheck = { test: 'busybox test $$V != bad', interval: '1s' };
const volumes = ['data:/data'];
const depends_on = { migrate: { condition: 'service_completed_successfully' } };

async function importImage(name: string, version: string): Promise<void> {
  const file = join(lab.dir, `image-${version}.tar`);
  writeImageArchive(file, busyboxImage(name, { cmd: ['sleep', '9999'], files: { version: { text: version } } }));
  await lab.dev('image', 'import', file);
}

test.before(async () => {
  await lab.up(1);
  await importImage('app:1', '1');
  await lab.ok(['create', 'namespace', namespace]);
  const words = ['access', 'add', 'ann', '--role', 'edit', '-n', namespace, '-o', env.KUBECONFIG];
  assert.is((await execute('./kontiki', words, { env: lab.asAdministrator })).code, 0);
});
test.after(() => lab.down());

/** Its containers have their version in the variable V. */
function project(name: string, services: Record<string, object>, more: object = {}) {
  const upWords = (V: string) => {
    const file = join(lab.dir, `${name}-${V}.yaml`);
    const all = Object.entries(services).map(([key, one]) => [key, { image: 'app:1', init: true, environment: { V }, ...one }]);
    writeFileSync(file, JSON.stringify({ name, services: Object.fromEntries(all), ...more }));
    return ['compose', '-f', file, 'up', '--volume-size', '16Mi'];
  };
  const exits = async (wanted: number, words: string[]) => {
    const { code, stdout, stderr } = await execute('./kontiki', words, { env });
    assert.is(code, wanted, `${words.join(' ')}: ${stdout}${stderr}`);
    return stdout.trim();
  };
  const ok = (...words: string[]) => exits(0, ['compose', '-p', name, ...words]);
  const pods = async (service: string) => {
    const labelSelector = `kontiki.io/compose-project=${name},kontiki.io/compose-service=${service}`;
    const { items } = await lab.request((client) => client.list(r.pods, { namespace, labelSelector }));
    return items.filter(({ metadata }) => !metadata.deletionTimestamp);
  };
  const runs = (service: string, version: string) =>
    lab.eventually(`version ${version} of ${service}`, async () => {
      const running = (await pods(service)).filter(({ status }) => status?.phase === 'Running');
      return running.some(({ spec }) => spec!.containers[0]!.env![0]!.value === version) || undefined;
    });

  return {
    ok,
    runs,
    up: (code: number, version: string, ...words: string[]) => exits(code, [...upWords(version), ...words]),
    start: (version: string) => spawn('./kontiki', upWords(version), { env, stdio: 'ignore' }),
    uids: async (service: string) => (await pods(service)).map(({ metadata }) => metadata.uid),
    states: async () => JSON.parse(await ok('releases', '-o', 'json')).map(({ state }: { state: string }) => state),
  };
}

async function crashAndMovedTag(): Promise<void> {
  const command = ['sh', '-c', '[ $$V != bad ] && exec sleep 9999; sleep 3; echo no settings; exit 1'];
  const { up, ok, uids, states } = project('crash', { web: { image: 'moving:1', command, ports: ['8474:80'] } });
  await importImage('moving:1', 'first');
  await up(0, '1');
  const before = await uids('web');
  assert.match(await up(1, 'bad', '-d'), 'no settings');
  assert.equal(await uids('web'), before);

  await importImage('moving:1', 'second');
  await up(0, '2');
  await up(0, '2');
  await ok('rollback');
  assert.is(await ok('exec', 'web', 'sh', '-c', 'echo $V $(cat /version)'), '1 first');
  assert.equal(await states(), ['succeeded', 'failed', 'succeeded', 'succeeded']);
  await ok('down');
  assert.equal(await states(), []);
}

async function failedAndSlowMigrations(): Promise<void> {
  const script = 'echo $$V >> /data/runs; while [ $$V = slow -a ! -e /data/go ]; do sleep 1; done; [ $$V != bad ]';
  const services = { migrate: { command: ['sh', '-c', script], volumes }, app: { healthcheck, volumes, depends_on } };
  const { up, ok, start, uids, runs } = project('migration', services, { volumes: { data: {} } });
  await up(0, '1');
  await up(0, '2');
  const before = await uids('app');

  // A timeout could end this release before its migration has started, which would remove it.
  const command = start('slow');
  const ended = once(command, 'exit');
  await runs('migrate', 'slow').finally(() => command.kill('SIGINT'));
  assert.equal(await ended, [130, null]);
  await up(1, '3', '--timeout', '1s');
  await runs('migrate', 'slow');

  await ok('exec', 'app', 'touch', '/data/go');
  await up(1, 'bad');
  assert.equal(await uids('app'), before);
  await ok('rollback', '1');
  assert.is(await ok('exec', 'app', 'sh', '-c', 'echo $V: $(cat /data/runs)'), '1: 1 2 slow bad');
}

async function interruption(): Promise<void> {
  const services = { db: { healthcheck, volumes: ['rows:/data'] }, agent: { healthcheck, deploy: { mode: 'global' } } };
  const { up, ok, start, runs, uids, states } = project('stop-first', services, { volumes: { rows: {} } });
  await Promise.all([up(0, '1'), up(0, '1')]);

  const command = start('bad');
  const ended = once(command, 'exit');
  await runs('db', 'bad');
  const onVolume = await uids('db');
  command.kill('SIGINT');
  assert.equal(await ended, [130, null]);
  await runs('agent', '1');
  assert.equal(await uids('db'), onVolume);

  await ok('rollback');
  await runs('db', '1');
  assert.equal(await states(), ['succeeded', 'failed', 'succeeded']);
}

async function killedWithStandbys(): Promise<void> {
  const stopFirst = { healthcheck, deploy: { update_config: { order: 'stop-first' } } };
  const withDevices = (...devices: string[]) =>
    project('standby', {
      server: { healthcheck, restart: 'no' },
      tagged: { ...stopFirst, image: 'again:1' },
      radio: { ...stopFirst, devices },
    });
  const rules = [{ apiGroups: ['kontiki.io'], resources: ['composepermissions'], verbs: ['use'] }];
  await lab.request((client) => client.create(r.roles, { metadata: { name: 'devices' }, rules }, { namespace }));
  await lab.ok(['create', 'rolebinding', 'devices', '--role', 'devices', '--user', 'ann', '-n', namespace]);

  const { up, ok, runs } = withDevices('/dev/zero:/dev/radio');
  const allRun = (version: string) => Promise.all(['server', 'tagged', 'radio'].map((service) => runs(service, version)));
  await importImage('again:1', 'before');
  await up(0, '1');
  await importImage('again:1', 'after');

  const command = withDevices().start('bad');
  await allRun('bad').finally(() => command.kill('SIGKILL'));
  await allRun('1');
  assert.is(await ok('exec', 'tagged', 'cat', '/version'), 'before');
  await ok('exec', 'radio', 'busybox', 'test', '-c', '/dev/radio');
  await up(0, '2');
}

/** `seeded` is healthy only after a call, and `seed` tries only once. */
async function neededCaller(): Promise<void> {
  const seeded = {
    command: ['sh', '-c', 'busybox httpd -f -vv -p 80 -h / 2> /calls'],
    healthcheck: { test: 'busybox test -s /calls', interval: '1s', retries: 60 },
    volumes: ['seeds:/data'],
  };
  const seed = { command: ['sh', '-c', 'sleep 3; busybox wget -qO- seeded/version'], restart: 'no', depends_on: ['seeded'] };
  const { up } = project('caller', { seeded, seed }, { volumes: { seeds: {} } });
  await up(0, '1');
  await up(0, '2');
}

/** The check of each asks the other, and their old pods stop first. */
async function mutualChecks(): Promise<void> {
  const asking = (other: string) => ({
    command: 'busybox httpd -f -p 80 -h /',
    healthcheck: { test: `busybox wget -qO- ${other}/version`, interval: '2s', timeout: '5s' },
    deploy: { update_config: { order: 'stop-first' } },
  });
  const { up } = project('mutual', { left: asking('right'), right: asking('left') });
  await up(0, '1');
  await up(0, '2');
}

async function changedPorts(): Promise<void> {
  const withPorts = (name: string, ...ports: string[]) => project('ports', { [name]: { healthcheck, ports } });
  const published = async (name: string) => {
    const { spec } = await lab.request((client) => client.get(r.services, `${name}-published`, { namespace }));
    return spec!.ports!.map(({ port, targetPort }) => `${port}:${targetPort}`).sort();
  };
  await withPorts('front', '8475:80', '8476:80').up(0, '1');

  const changed = withPorts('front', '8475:81');
  const command = changed.start('bad');
  await changed.runs('front', 'bad').finally(() => command.kill('SIGKILL'));
  assert.equal(await published('front'), ['8475:80', '8476:80']);
  await changed.up(0, '2');
  assert.equal(await published('front'), ['8475:81']);

  await withPorts('renamed', '8475:81').up(0, '2', '--remove-orphans');
  assert.equal(await published('renamed'), ['8475:81']);
}

async function slowAndUnhealthy(): Promise<void> {
  const stopFirst = (more: object) => project('health', { api: { deploy: { update_config: { order: 'stop-first' } }, ...more } });
  const quick = stopFirst({ healthcheck: { ...healthcheck, timeout: '1h' } });
  await quick.up(0, '1');
  await quick.up(1, 'bad', '--timeout', '1h');

  const command = ['sh', '-c', 'sleep 18; touch /ready; exec sleep 9999'];
  const slow = stopFirst({ command, healthcheck: { test: 'busybox test -e /ready', interval: '1s', start_period: '5m' } });
  await slow.up(0, '2', '-d', '--timeout', '15s');
}

// They mostly wait, so they run side by side.
test('projects survive a crashing version, failed and slow migrations, and interrupted commands', async () => {
  const results = await Promise.allSettled([
    crashAndMovedTag(),
    failedAndSlowMigrations(),
    interruption(),
    killedWithStandbys(),
    neededCaller(),
    mutualChecks(),
    changedPorts(),
  ]);
  const failures = results.flatMap((result) =>
    result.status === 'rejected' ? `${result.reason.stack}\n${result.reason.details}` : [],
  );
  assert.is(failures.length, 0, failures.join('\n'));
});

// Its container must start within a short --timeout, so it has the node to itself.
test('an unhealthy version fails early, and a slow one gets its start period', slowAndUnhealthy);

test.run();
