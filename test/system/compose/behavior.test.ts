/** `kontiki compose` on a real node: containers behave as in Docker, and the commands are Docker's. */
import { spawn } from 'node:child_process';
import { chownSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import * as r from '../../../src/machinery/resources/resources.ts';
import { execute, Lab } from '../../support/lab.ts';
import { test } from '../../support/uvu.ts';
import { busyboxLayer, dockerArchive, entry, image, layer } from '../images/image-fixtures.ts';

const lab = new Lab();
const serve = ['sh', '-c', 'echo serving; exec busybox httpd -f -p 8000 -h /etc'];

test.before(async () => {
  await lab.up(1);
  const files = layer(
    entry('etc/'),
    entry('etc/passwd', 'root:x:0:0::/:/bin/sh\napp:x:70:71::/:/bin/sh\n'),
    entry('etc/group', 'root:x:0:\napp:x:71:\nvideo:x:44:\n'),
    entry('seed/', '', { uid: 70, gid: 71, mode: 0o750 }),
    entry('seed/schema', 'v1', { uid: 70, gid: 71, mode: 0o640 }),
  );
  const run = { Cmd: serve, Env: ['PATH=/bin'] };
  const Healthcheck = { Test: ['CMD-SHELL', 'test "$(cat /tmp/state)" = well'], Interval: 1e9 };
  const images = [
    { image: image([busyboxLayer(), files], run), tags: ['app:1'] },
    { image: image([busyboxLayer(), files], { ...run, Healthcheck }), tags: ['checked:1'] },
  ];
  await lab.dev('image', 'import', dockerArchive(join(lab.dir, 'image.tar'), images));
});
test.after(() => lab.down());

/** A project in a directory of its own. Services get the image app:1. */
async function project(name: string, services: Record<string, object>, rest: object = {}, namespace = name) {
  const directory = join(lab.dir, name);
  const file = join(directory, 'compose.yaml');
  mkdirSync(directory, { recursive: true });
  if (namespace === name) await lab.ok(['create', 'namespace', namespace]);
  const all = Object.entries(services).map(([key, service]) => [key, { image: 'app:1', stop_grace_period: '1s', ...service }]);
  writeFileSync(file, JSON.stringify({ services: Object.fromEntries(all), ...rest }));
  const words = (...more: string[]) => ['compose', '-f', file, '-n', namespace, ...more];
  const run = (...more: string[]) => execute('./kontiki', words(...more), { env: lab.asAdministrator });
  const ok = async (...more: string[]) => {
    const outcome = await run(...more);
    assert.is(outcome.code, 0, outcome.stderr + outcome.stdout);
    return outcome.stdout;
  };
  const ps = async (...more: string[]): Promise<{ pod: string; service: string; state: string; healthy?: boolean }[]> =>
    JSON.parse(await ok('ps', '-o', 'json', ...more));
  const shell = async (workload: string, script: string, ...more: string[]) =>
    (await lab.ok(['exec', '-n', namespace, workload, ...more, '--', 'sh', '-c', script])).trim();
  const states = async () => (await ps('-a')).map(({ service, state }) => `${service} ${state}`);
  return { directory, words, run, ok, ps, states, shell };
}

const small = { driver_opts: { size: '16m' } };
const fetched = (host: string) => `busybox timeout 3 busybox wget -qO- http://${host}:8000/hostname`;

test('without a restart policy a container runs once for each up, and a server with restart: "no" counts as started', async () => {
  const volumes = ['rows:/d'];
  const seed = { command: "sh -c 'echo row >> /d/rows'", volumes };
  const { ok, states, shell } = await project('once', { server: { restart: 'no', volumes }, seed }, { volumes: { rows: small } });
  for (const rows of ['row', 'row\nrow']) {
    await ok('up');
    await lab.eventually('the exit', async () => (await states()).includes('seed exited') || undefined);
    assert.equal(await states(), ['seed exited', 'server running']);
    assert.is(await shell('job/server', 'cat /d/rows'), rows);
  }
  await ok('down', '-v');
});

test('up fails when a container has failed for good, after the restarts of on-failure', async () => {
  // Without a health check it would count as ready while it briefly runs.
  const job = { command: "sh -c 'echo broken; exit 3'", restart: 'on-failure:1', healthcheck: { test: 'exit 1' } };
  const { run, ok } = await project('failing', { job });
  assert.is((await run('up')).code, 1);
  const { items } = await lab.request((client) => client.list(r.pods, { namespace: 'failing' }));
  assert.equal(
    items.flatMap(({ status }) => status?.containerStatuses?.map((one) => [one.restartCount, one.state?.terminated?.exitCode])),
    [[1, 3]],
  );
  assert.is(await ok('logs'), 'job | broken\n');
  await ok('down');
});

test('a container gets its user, values, files, volume, sysctls, devices and init', async () => {
  const app = {
    user: 'app',
    group_add: ['video'],
    init: true,
    env_file: '.env',
    hostname: 'My_Mail.example.org',
    extra_hosts: ['host.docker.internal:host-gateway'],
    sysctls: ['net.ipv4.conf.all.src_valid_mark=1'],
    devices: ['/dev/zero:/dev/mine'],
    volumes: ['data:/seed', './acme.json:/acme.json', './key.pem:/key.pem:ro'],
  };
  const { directory, ok, shell } = await project('single', { app }, { volumes: { data: small } });
  const value = 'a$$b $(HOME) \\d #\n"é"';
  writeFileSync(join(directory, '.env'), `VALUE='${value}'\n`);
  for (const name of ['acme.json', 'key.pem']) {
    writeFileSync(join(directory, name), 'private', { mode: 0o600 });
    chownSync(join(directory, name), 70, 71);
  }
  await ok('up');
  const within = (script: string) => shell('statefulset/app', script);
  assert.is(await within('echo "$VALUE"'), value);
  const facts =
    'busybox id; busybox hostname; cat /proc/sys/net/ipv4/conf/all/src_valid_mark /proc/1/comm; busybox stat -c %t:%T /dev/mine';
  assert.equal((await within(facts)).split('\n'), [
    'uid=70(app) gid=71(app) groups=44(video),71(app)',
    'My_Mail.example.org',
    '1',
    'pause',
    '1:5',
  ]);
  assert.is(
    await within('busybox stat -c "%u %a" /seed /seed/schema /acme.json /key.pem; ls -A /seed'),
    '70 750\n70 640\n70 600\n70 600\nschema',
  );
  assert.match(await within('cat /etc/hosts'), /^[\d.]+\thost\.docker\.internal$/m);
  await within('cat /key.pem /seed/schema > /acme.json; echo v2 > /seed/schema');
  assert.is(readFileSync(join(directory, 'acme.json'), 'utf8'), 'privatev1');
  await ok('down');
  await ok('up');
  assert.is(await within('cat /acme.json /seed/schema'), 'privatev1v2');
  await ok('down', '-v');
});

test('Pod Security admission refuses the sysctls and devices of a Compose service', async () => {
  const { ok, words } = await project('guarded', {
    vpn: { sysctls: ['net.ipv4.ip_forward=1'] },
    usb: { devices: ['/dev/zero'] },
  });
  await lab.ok(['label', 'namespace', 'guarded', 'pod-security.kubernetes.io/enforce=baseline']);
  const { stdout } = await execute('./kontiki', words('convert'));
  assert.is((await lab.kubectl(['apply', '-n', 'guarded', '-f', '-'], { input: stdout })).code, 0);
  await lab.eventually('two refusals', async () => {
    const { items } = await lab.request((client) => client.list(r.replicaSets, { namespace: 'guarded' }));
    return (
      items.filter(({ status }) => status?.conditions?.some(({ reason }) => reason === 'FailedCreate')).length === 2 || undefined
    );
  });
  assert.is(await ok('ps', '-o', 'json'), '[]\n');
});

test("service_healthy waits for the image's HEALTHCHECK, in another pod and in a shared one", async () => {
  const depends_on = { vpn: { condition: 'service_healthy' } };
  const { ok, ps, states, shell, run } = await project('health', {
    vpn: { image: 'checked:1', command: ['busybox', 'sleep', '9999'] },
    side: { network_mode: 'service:vpn', depends_on, volumes: ['/seed'] },
    web: { depends_on },
  });
  assert.is((await run('up', '-d', '--timeout', '1s', '--volume-size', '16Mi')).code, 1);
  await lab.eventually('vpn runs', async () => (await ps('vpn'))[0]?.healthy === false || undefined);
  assert.equal(await states(), ['side waiting', 'vpn running', 'web waiting']);
  await shell('deploy/vpn', 'echo well > /tmp/state', '-c', 'vpn');
  await ok('up', '--volume-size', '16Mi');
  assert.is(await shell('deploy/vpn', 'cat /seed/schema', '-c', 'side'), 'v1');
  await lab.prints(/^vpn-/, ['exec', '-n', 'health', 'deploy/web', '--', 'sh', '-c', fetched('vpn')]);
  await ok('down', '-v');
});

test('two projects reach each other by all their names over an external network, and a taken port fails up', async () => {
  const networks = { proxy: { external: true }, private: {} };
  const edge = await project('edge', { gate: { networks: ['proxy'], ports: ['8471:8000', '127.0.0.1:0:8000'] } }, { networks });
  const wiki = { container_name: 'wiki_1', hostname: 'wikihost', networks: { proxy: { aliases: ['wiki.internal'] } } };
  const second = await project('wiki', { my_wiki: wiki, db: { networks: ['private'] } }, { networks }, 'edge');
  await edge.ok('up', '-d');
  await second.ok('up', 'my_wiki');
  assert.equal(await second.states(), ['my-wiki running']);
  await second.ok('up');
  for (const name of ['my_wiki', 'wiki_1', 'wikihost', 'wiki.internal'])
    await lab.prints(/^wikihost/, ['exec', '-n', 'edge', 'deploy/gate', '--', 'sh', '-c', fetched(name)]);
  assert.is(await edge.shell('deploy/gate', `${fetched('db')} || echo blocked`), 'blocked');
  const { spec } = await lab.request((client) => client.get(r.services, 'gate', { namespace: 'edge' }));
  assert.equal(
    spec?.ports?.map(({ port }) => port),
    [8000],
    'kubectl port-forward needs it',
  );

  const rival = await project('rival', { web: { ports: ['8471:8000'] } });
  const { code, stderr } = await rival.run('up');
  assert.is(code, 1);
  assert.match(stderr, 'edge/gate-published');
  const twice = await project('twice', { a: { ports: ['8472:8000'] }, b: { ports: ['8472:8000'] } });
  const both = await twice.run('up');
  assert.is(both.code, 1);
  assert.match(both.stderr, /[ab]-published/);
  await twice.ok('down');

  const following = spawn('./kontiki', second.words('logs', '-f', '--tail', '1', 'db'), { env: lab.asAdministrator });
  try {
    let output = '';
    following.stdout.on('data', (chunk) => (output += chunk));
    await lab.eventually('the first line', async () => output === 'db | serving\n' || undefined);
    await second.ok('down', 'db');
    await second.ok('up', 'db');
    await lab.eventually("the new container's line", async () => output === 'db | serving\n'.repeat(2) || undefined);
  } finally {
    following.kill();
  }
  assert.equal(await second.states(), ['db running', 'my-wiki running']);
  for (const one of [edge, second]) await one.ok('down');
});

test.run();
