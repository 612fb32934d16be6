/** The everyday commands of `kontiki compose` on a real node, for a user who has one namespace. */
import { createHash } from 'node:crypto';
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { LabNetwork } from '../../../src/local-cluster/network.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { execute, Lab } from '../../support/lab.ts';
import { startRegistry } from '../../support/registry.ts';
import { test } from '../../support/uvu.ts';

const lab = new Lab();
const namespace = 'team';
const env = { KUBECONFIG: join(lab.dir, 'ann.kubeconfig') };
const nodeIp = '10.77.0.1';
/** On the node's own loopback. */
const registryHost = '127.0.0.1:5000';

function archiveOf(name: string, version: string): string {
  const file = join(lab.dir, 'image.tar');
  const cmd = ['sh', '-c', 'echo $TEXT > /tmp/index.html; exec httpd -f -v -p 8000 -h /tmp'];
  writeImageArchive(file, busyboxImage(name, { cmd, files: { version: { text: version } } }));
  return file;
}

test.before(async () => {
  await lab.up(1, { agent: { insecureRegistries: [registryHost] } });
  await lab.dev('image', 'import', archiveOf('app:1', '1'));
  await lab.ok(['create', 'namespace', namespace]);
  const words = ['access', 'add', 'ann', '--role', 'edit', '-n', namespace, '-o', env.KUBECONFIG];
  const { code, stderr } = await execute('./kontiki', words, { env: lab.asAdministrator });
  assert.is(code, 0, stderr);
});
test.after(() => lab.down());

/** By default a service answers on port 8000 with the project's name. */
function project(name: string, services: Record<string, object>) {
  const file = join(lab.dir, `${name}.yaml`);
  const usual = { image: 'app:1', stop_grace_period: '1s', environment: { TEXT: name } };
  const all = Object.entries(services).map(([key, service]) => [key, { ...usual, ...service }]);
  const volumes = { data: { driver_opts: { size: '16m' } } };
  writeFileSync(file, JSON.stringify({ name, services: Object.fromEntries(all), volumes }));

  const run = (words: string[], input = '') => execute('./kontiki', ['compose', '-f', file, ...words], { env, input });
  const ok = async (...words: string[]) => {
    const { code, stdout, stderr } = await run(words);
    assert.is(code, 0, `${words.join(' ')}: ${stderr}${stdout}`);
    return stdout.trim();
  };
  const fetch = (from: string, host: string) =>
    ok('exec', from, 'sh', '-c', `busybox timeout 2 wget -qO- ${host}:8000 || echo failed`);
  const pods = async () => {
    const labelSelector = `kontiki.io/compose-project=${name}`;
    const { items } = await lab.request((client) => client.list(r.pods, { namespace, labelSelector }));
    return items
      .filter(({ metadata, status }) => !metadata.deletionTimestamp && status?.phase === 'Running')
      .map(({ metadata }) => metadata.uid);
  };
  return { file, run, ok, fetch, pods };
}

const becomes = (expected: string | RegExp, read: () => Promise<string>) =>
  lab.eventually(String(expected), async () => {
    const text = await read();
    assert.match(text, expected, text);
    return true;
  });

const curl = (...words: string[]) => lab.on('1', 'curl', '-sS', '--noproxy', '*', '-m', '10', ...words);

test('two projects have their own db, volume and network, also after the first has gone', async () => {
  const db = { volumes: ['data:/data'] };
  const bank = project('bank', { db, vault: {} });
  const wiki = project('wiki', { db, web: { depends_on: ['db'] } });
  await bank.ok('up');
  await wiki.ok('up');
  await becomes('bank', () => bank.fetch('vault', 'db'));
  await becomes('wiki', () => wiki.fetch('web', 'db'));
  assert.is(await wiki.fetch('web', 'vault'), 'failed');
  await wiki.ok('exec', 'db', 'touch', '/data/pages');
  assert.is(await bank.ok('exec', 'db', 'ls', '/data'), '');

  await wiki.ok('down');
  await bank.ok('down', '-v');
  assert.is(await wiki.ok('run', '--rm', 'db', 'ls', '/data'), 'pages');
  await wiki.ok('down', '-v');
  const { items } = await lab.request((client) => client.list(r.persistentVolumeClaims, { namespace }));
  assert.ok(items.every(({ metadata }) => metadata.deletionTimestamp));
});

test('run and exec pass on input, variables, a terminal and the exit code', async () => {
  const { file, run, ok, pods } = project('tools', { cache: {}, task: { depends_on: ['cache'] } });
  const script = ['sh', '-c', 'until wget -qO- cache:8000 2>&-; do sleep 1; done; cat; echo "$A" $(pwd); exit 7'];
  for (const words of [['run', '--rm'], ['exec']]) {
    const service = words[0] === 'run' ? 'task' : 'cache';
    const { code, stdout, stderr } = await run([...words, '-e', 'A=$$ =', '-w', '/etc', service, ...script], 'input\n');
    assert.equal([code, stdout], [7, 'tools\ninput\n$$ = /etc\n'], stderr);

    const inTerminal = `./kontiki compose -f ${file} ${words.join(' ')} -it ${service} sh -c 'test -t 0 && exit 8'`;
    assert.is((await execute('script', ['-qec', inTerminal, '/dev/null'], { env })).code, 8);
  }

  const dump = await run([
    'run',
    '--rm',
    '-T',
    'task',
    'sh',
    '-c',
    String.raw`printf 'first\r\n\0'; echo notice >&2; printf last`,
  ]);
  assert.equal([dump.code, dump.stdout, dump.stderr.endsWith('notice\n')], [0, 'first\r\n\0last', true], dump.stderr);
  assert.is((await pods()).length, 1);
  assert.is((await run(['exec', 'task', 'true'])).code, 1);

  const cut = await execute('sh', ['-c', `./kontiki compose -f ${file} run --rm -T task busybox seq 1000000 | head -1`], { env });
  assert.is(cut.stdout, '1\n');
  assert.match(cut.stderr, /kubectl delete pod task-run-\w+/);
  await ok('down');
});

test('a container of each kind of workload keeps its files until it is created anew', async () => {
  const counting = (then: string) => ({ command: ['sh', '-c', `echo >> /starts; echo start $(wc -l < /starts); ${then}`] });
  const server = counting('until rm /crash 2>&-; do sleep 0.2; done; exit 1');
  const services = {
    server: { ...server, restart: 'always' },
    pair: { ...server, scale: 2 },
    db: { ...server, volumes: ['data:/data'] },
    agent: { ...server, deploy: { mode: 'global', placement: { constraints: ['node.platform.os == linux'] } } },
    job: { ...server, restart: 'no' },
    once: { ...counting('true'), restart: 'no' },
    exits: counting('true'),
  };
  const { ok } = project('cycle', services);
  /** How often each container has started, as its files say. */
  const haveStarted = (counts: Record<string, number>) =>
    becomes(
      new RegExp(`^${Object.entries(counts).flatMap(([name, count]) => Array(name === 'pair' ? 2 : 1).fill(count))}$`),
      async () => {
        const logs = await Promise.all(Object.keys(counts).map((name) => ok('logs', '--no-log-prefix', '--tail=1', name)));
        return String(logs.join().match(/(?<=start )\d+/g));
      },
    );
  const all = (count: number) => Object.fromEntries(Object.keys(services).map((name) => [name, count]));

  await ok('up');
  await lab.ok(['wait', '-n', namespace, '--for=condition=Complete', 'job/once', '--timeout=120s']);
  await ok('restart');
  await haveStarted(all(2));
  await ok('stop');
  await ok('up');
  await haveStarted(all(3));

  await ok('exec', 'server', 'touch', '/crash');
  await haveStarted({ server: 4 });
  await ok('up');
  await haveStarted({ server: 4, db: 3, once: 4, exits: 4 });

  await ok('stop', 'server', 'db', 'job', 'pair');
  await ok('start', 'server');
  await project('cycle', { ...services, db: { ...services.db, environment: {} } }).ok('up', 'db');
  await ok('up', '--force-recreate', 'job');
  await haveStarted({ server: 5, db: 1, job: 1 });

  await ok('down', '-v');
  const roots = join(lab.state.peers[0]!.dataDir, 'agent/images/containers');
  await lab.eventually('the removal of all roots', async () => readdirSync(roots).length === 0);
});

test('up replaces a container when its image was imported again or pulled, and not otherwise', async () => {
  const { netnsFile } = new LabNetwork(lab.state.id).peer(1);
  const registry = await startRegistry(lab, { netnsFile, host: registryHost, dir: join(lab.dir, 'registry') });
  const { ok, pods } = project('images', {
    built: { build: '.', image: 'localhost/built:dev', pull_policy: 'never' },
    pulled: { image: `${registryHost}/pulled` },
  });
  try {
    for (const version of ['1', '2']) {
      await lab.dev('image', 'import', archiveOf('localhost/built:dev', version));
      await registry.push(archiveOf('pulled:latest', `pulled ${version}`), 'pulled:latest');
      await ok('pull');
      if (version === '2') {
        await ok('restart', 'pulled');
        assert.is(await ok('exec', 'pulled', 'cat', '/version'), 'pulled 1');
      }
      await ok('up');
      assert.is(await ok('exec', 'built', 'cat', '/version'), version);
      assert.is(await ok('exec', 'pulled', 'cat', '/version'), `pulled ${version}`);
    }

    const before = await pods();
    await ok('up', '--pull', 'always');
    assert.equal(await pods(), before);
    await ok('up', '--force-recreate', 'built');
    assert.is((await pods()).filter((uid) => before.includes(uid)).length, 1);
  } finally {
    await registry.stop();
  }
  await ok('down');
});

test('a service on the host network stops before its update, also if it had rolling updates', async () => {
  const exporter = (more: object) => project('host', { exporter: { network_mode: 'host', ...more } });
  const { ok, pods } = exporter({ deploy: { update_config: { order: 'start-first' } } });
  await ok('up');
  const before = await pods();
  await exporter({}).ok('up');
  assert.equal(await pods(), before);

  await exporter({ environment: { TEXT: 'second' } }).ok('up');
  await becomes('second', () => curl('http://127.0.0.1:8000/'));
  await ok('down');
});

test("a published port shows the client's address, and Traefik's labels route and protect", async () => {
  const labels = {
    'traefik.http.routers.site.rule': 'Host(`site.test`)',
    'traefik.http.routers.site.tls.certresolver': 'any',
    'traefik.http.routers.site.middlewares': 'login@docker',
    'traefik.http.middlewares.login.basicauth.users': `ann:{SHA}${createHash('sha1').update('word').digest('base64')}`,
  };
  const { ok } = project('front', { site: { ports: ['8473:8000'], labels } });
  await ok('up');

  const client = `ip link add eth0 type veth peer name outside netns $1
    nsenter -t $1 -n sh -c 'ip addr add 198.51.100.1/30 dev outside; ip link set outside up'
    ip addr add 198.51.100.2/30 dev eth0; ip link set eth0 up; ip route add ${nodeIp} via 198.51.100.1
    curl -sS --noproxy '*' -m 10 http://${nodeIp}:8473/`;
  await becomes('198.51.100.2', async () => {
    await lab.on('1', 'sh', '-c', 'unshare -n sh -ec "$0" client $$; exit $?', client);
    return ok('logs');
  });

  const site = ['-k', '--resolve', `site.test:443:${nodeIp}`, 'https://site.test/'];
  await becomes('front', () => curl('-u', 'ann:word', ...site));
  assert.is(await curl('-o', '/dev/null', '-w', '%{http_code}', ...site), '401');
  await ok('down');
  assert.is(
    await lab.ok(['get', 'ingressroutes.traefik.io,middlewares.traefik.io,ingresses', '-n', namespace, '-o', 'name']),
    '',
  );
});

test('values of an env file reach the containers, and the role view cannot read them', async () => {
  const keys = join(lab.dir, 'keys.env');
  writeFileSync(keys, 'PW=made-up');
  const db = { env_file: keys, healthcheck: { test: ['CMD', 'sh', '-c', 'test $$PW = $PW'], interval: '1s' } };
  const web = {
    command: ['sh', '-c', 'echo $PW > /tmp/pw; exec sleep 999'],
    healthcheck: { test: 'grep -q $PW /tmp/pw', interval: '1s' },
    depends_on: { db: { condition: 'service_healthy', restart: true } },
  };
  const { ok, pods } = project('keys', { db, web });
  await ok('--env-file', keys, 'up');
  assert.is(await ok('--env-file', keys, 'run', '-e', 'MORE=made-up', 'db', 'sh', '-c', 'echo $PW $MORE'), 'made-up made-up');
  assert.not.match(await lab.ok(['get', 'all,configmaps,events', '-n', namespace, '-o', 'json']), 'made-up');

  const before = await pods();
  await ok('restart', 'db');
  assert.equal(
    (await pods()).map((uid) => before.includes(uid)),
    [false, false],
  );
  assert.is(await ok('exec', 'web', 'cat', '/tmp/pw'), 'made-up');
  await ok('down');
});

test('kubectl takes ingressroute for the kind that up creates', async () => {
  assert.match(await lab.ok(['explain', 'ingressroute']), 'traefik.io');
});

test.run();
