/** Follows docs/user/deploy.md as a namespace's user. The comments of its commands say what they print. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import * as assert from 'uvu/assert';
import { busyboxImage, type ImageArchive, programFiles, writeImageArchive } from '../../../scripts/image-archive.ts';
import { mountsAt } from '../../../src/lib/files/mount-table.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { postgresImage } from '../../long/postgres/image.ts';
import { Lab } from '../../support/lab.ts';
import { test } from '../../support/uvu.ts';
import { Terminal } from '../manual/reader.ts';

const lab = new Lab();
/** Not below /tmp, which may be in memory: overlays need a real disk. */
const dir = mkdtempSync('/var/tmp/ktk-deploy-');
const terminal = new Terminal(dir);
const history = [{ created: '2020-01-01T00:00:00Z' }];

function write(path: string, text: string): void {
  mkdirSync(dirname(join(dir, path)), { recursive: true });
  writeFileSync(join(dir, path), text);
}

/** Has the public image's data directory and POSTGRES_PASSWORD. */
function postgresStandIn(): ImageArchive {
  const image = postgresImage('docker.io/library/postgres:15');
  const start = `set -e
export PGDATA=/var/lib/postgresql/data
if [ $(id -u) = 0 ]; then
  busybox chown 70 $PGDATA
  exec busybox su -m postgres -c "PATH=$PATH exec sh /start"
fi
echo "$POSTGRES_PASSWORD" > /dev/shm/password
initdb --auth=trust --pwfile=/dev/shm/password --no-locale --no-sync
echo 'host all all all scram-sha-256' >> $PGDATA/pg_hba.conf
exec postgres -k /tmp -c 'listen_addresses=*' -c jit=off -c shared_buffers=16MB
`;
  const files = { ...image.files, ...programFiles('/usr/lib/postgresql/15/bin/pg_isready'), start: { text: start } };
  return { ...image, files, history, env: [...image.env!, 'PGHOST=/tmp'] };
}

test.before(async () => {
  await lab.up(1);
  const store = `graphroot = "${dir}/store"\nrunroot = "${dir}/run"`;
  write('storage.conf', `[storage]\ndriver = "overlay"\n${store}\n[storage.options.overlay]\nskip_mount_home = "true"\n`);
  write('containers.conf', `[engine]\ncgroup_manager = "cgroupfs"\nevents_logger = "none"\ntmp_dir = "${dir}/run/engine"\n`);
  symlinkSync(resolve('kontiki'), join(dir, 'kontiki'));
  await terminal.run(`export PATH="$PWD:$PATH" KUBECONFIG=${lab.asAdministrator.KUBECONFIG} DOCKER_HOST=unix://$PWD/no-docker`);
  await terminal.run('export CONTAINERS_STORAGE_CONF=$PWD/storage.conf CONTAINERS_CONF=$PWD/containers.conf');

  writeImageArchive(join(dir, 'postgres.tar'), postgresStandIn());
  writeImageArchive(join(dir, 'busybox.tar'), busyboxImage('docker.io/library/busybox:musl', { history }));
  await terminal.run('podman load -i postgres.tar; podman load -i busybox.tar');
  await lab.dev('image', 'import', join(dir, 'postgres.tar'));
});

test.after(async () => {
  await lab.down();
  // The engines leave mounts in their store.
  const innermostFirst = mountsAt(dir)
    .map(({ point }) => point)
    .sort()
    .reverse();
  for (const point of innermostFirst) execFileSync('umount', [point]);
  rmSync(dir, { recursive: true });
});

/** The page's host name leads to the node, which is reachable only in the cluster's network. */
const run = (command: string) =>
  command.startsWith('curl ')
    ? lab.on('1', 'sh', '-c', `cd "$0" && ${command} -sS --noproxy '*' --resolve shop.example.com:443:10.77.0.1`, dir)
    : terminal.run(command);

async function follow(line: string): Promise<void> {
  const [command = '', claim, expected = ''] = line.split(/ +# (prints|fails with): /);
  if (claim === 'fails with') assert.match(await run(`! ${command}`), expected);
  else if (claim === 'prints') {
    await lab.eventually(line, async () => {
      const output = await run(command);
      assert.match(output, expected, output);
      return true;
    });
  } else await run(command);
}

test('the page works as written, and deploys by digest', async () => {
  const blocks = readFileSync('docs/user/deploy.md', 'utf8').matchAll(/^(?:`(\S+)`:\n)?```\w+\n([\s\S]*?)^```$/gm);
  for (const [, file, text = ''] of blocks) {
    if (file) write(file, text);
    else for (const line of text.trimEnd().split('\n')) await follow(line);
  }

  assert.match(await terminal.run('! kubectl auth can-i list nodes'), /^no/);
  const { spec } = await lab.request((client) => client.get(r.deployments, 'web', { namespace: 'shop' }));
  assert.match(spec!.template.spec!.containers[0]!.image!, /@sha256:/);
});

test('Buildah builds a missing image; a failed build and a plain up keep what runs', async () => {
  const tool = (dockerfile: string) => {
    const dockerfile_inline = `FROM docker.io/library/busybox:musl\n${dockerfile}`;
    const build = { context: 'app', dockerfile_inline, args: { WORD: '--a b;c' } };
    write('tool.yaml', JSON.stringify({ name: 'tool', services: { tool: { build, command: 'sleep 9999', init: true } } }));
  };
  const compose = 'kontiki compose -f tool.yaml';
  tool('ARG WORD\nENV WORD="$$WORD"');
  await terminal.run(`${compose} up --engine buildah`);
  const before = await terminal.run(`${compose} exec tool env`);
  assert.match(before, 'WORD=--a b;c\n');

  tool('COPY missing /');
  await terminal.run(`! ${compose} up --build --engine buildah`);
  await terminal.run(`${compose} up`);
  assert.is(await terminal.run(`${compose} exec tool env`), before);
});

test.run();
