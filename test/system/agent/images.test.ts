/** `kontiki image` against a running agent with pods that use images, and the images in the Node's status. */

import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import * as assert from 'uvu/assert';
import { addImageCommands } from '../../../src/cli/images/image-commands.ts';
import { CliError } from '../../../src/cli/terminal/errors.ts';
import { KontikiCommand } from '../../../src/cli/tree/command.ts';
import { nodes } from '../../../src/machinery/resources/resources.ts';
import { test } from '../../support/uvu.ts';
import { dockerArchive, entry, image as imageOf, layer } from '../images/image-fixtures.ts';
import { AgentLab, image, until } from './support/agent-lab.ts';

const kontiki = fileURLToPath(new URL('../../../kontiki', import.meta.url));
/** A disk that the test can fill, and that reads as empty after the first removal. */
const disk = { full: false };
let lab: AgentLab;
let dir: string;

test.before(async () => {
  const imageGarbage = { highPercent: 85, lowPercent: 80, minimumAgeMs: 0, maximumAgeMs: 0 };
  lab = await AgentLab.open({ imageGarbage }, async () => ({ capacityBytes: 1_000, availableBytes: disk.full ? 100 : 900 }));
  dir = mkdtempSync(join(tmpdir(), 'kontiki-image-command-'));
  mkdirSync(join(dir, 'run'));
  // Links the agent's socket to its configured path.
  symlinkSync(lab.options.agentSocket, join(dir, 'run/agent.sock'));
  writeFileSync(join(dir, 'kontiki.yaml'), `dataDir: ${dir}\n`);
});
test.after(async () => {
  rmSync(dir, { recursive: true });
  await lab.close();
});

const withConfig = (words: string[]) => ['image', ...words, '--config', join(dir, 'kontiki.yaml')];

/** Runs the command in this process and returns its output. */
async function kontikiImage(...words: string[]): Promise<string> {
  const program = new KontikiCommand().exitOverride();
  addImageCommands(program);
  const { write } = process.stdout;
  let out = '';
  process.stdout.write = (part: string | Uint8Array) => {
    out += String(part);
    return true;
  };
  try {
    await program.parseAsync(withConfig(words), { from: 'user' });
    return out;
  } finally {
    process.stdout.write = write;
  }
}

async function refused(...words: string[]): Promise<string> {
  const error = await kontikiImage(...words).then(
    () => undefined,
    (thrown: unknown) => thrown,
  );
  assert.instance(error, CliError, words.join(' '));
  return (error as CliError).message;
}

/** Runs the command as a separate process. */
function asProcess(...words: string[]): Promise<{ code: number | null; complaint: string }> {
  return new Promise((resolve, reject) => {
    const child = spawn(kontiki, withConfig(words), { stdio: ['ignore', 'inherit', 'pipe'] });
    let problem = '';
    child.stderr.setEncoding('utf8').on('data', (part: string) => {
      problem += part;
    });
    child.on('error', reject);
    child.on('close', (code) => resolve({ code, complaint: problem }));
  });
}

const namesOnNode = async () =>
  (await lab.api.get(nodes, lab.options.nodeName)).status?.images?.flatMap(({ names }) => names ?? []) ?? [];

test('a command waits for the agent of a daemon that has just started', async () => {
  const agentSocket = join(dir, 'run/agent.sock');
  rmSync(agentSocket);
  const daemon = createServer((connection) => connection.end());
  daemon.once('connection', () => symlinkSync(lab.options.agentSocket, agentSocket));
  daemon.listen(join(dir, 'run/control.sock'));
  await once(daemon, 'listening');
  assert.match(await kontikiImage('list'), /^REPOSITORY/);
  daemon.close();
});

test('a pod starts as soon as its image is imported', async () => {
  const archive = join(dir, 'late.tar');
  await kontikiImage('export', image, archive);
  await lab.createPod('late', {
    containers: [{ name: 'main', image: 'late:1', imagePullPolicy: 'Never', command: ['sleep', '1000'] }],
  });
  await lab.podUntil('late', 'waits for its image', ({ containerStatuses }) => {
    return containerStatuses?.[0]?.state?.waiting?.reason === 'ErrImageNeverPull';
  });
  await kontikiImage('import', archive, '--name', 'late:1');
  // Without the notification the pod would retry only after a minute.
  const minute = new Promise<never>((_, reject) => {
    AbortSignal.timeout(40_000).addEventListener('abort', () => reject(new Error('the pod has not heard of its image')));
  });
  await Promise.race([lab.running('late'), minute]);
  await lab.deletePod('late');
  await until('nobody uses it', () => kontikiImage('remove', 'late:1'));
});

test('images are imported, listed with their users, exported, pinned and removed', async () => {
  const small = imageOf([layer(entry('a', 'x'.repeat(2_000)))]);
  const archive = dockerArchive(join(dir, 'small.tar'), [{ image: small, tags: ['small:1', 'small:2'] }]);
  assert.is(
    await kontikiImage('import', archive),
    `imported docker.io/library/small:1, docker.io/library/small:2 (${small.id}, 2 kB)\n`,
  );
  await until('the node shows it', async () => (await namesOnNode()).includes('docker.io/library/small:1'));

  await lab.createPod('web', { containers: [{ name: 'main', image, command: ['sleep', '1000'] }] });
  await lab.running('web');
  assert.equal(await asProcess('remove', image), {
    code: 1,
    complaint: `kontiki: image ${image} is in use by pod default/web\n`,
  });
  assert.is(await refused('remove', 'smal:1'), 'image smal:1 not found on this node; did you mean small:1?');
  assert.match(await refused('remove', 'Small'), "couldn't parse image name");
  assert.match(await refused('export', 'absent', join(dir, 'x.tar')), 'image absent not found on this node');
  assert.not(existsSync(join(dir, 'x.tar')));

  await kontikiImage('pin', 'small:2');
  const rows = (await kontikiImage('list')).split('\n').map((line) => line.split(/ {2,}/));
  assert.equal(rows[0], ['REPOSITORY', 'TAG', 'IMAGE ID', 'SIZE', 'PINNED', 'USED BY']);
  assert.equal(rows[1]?.toSpliced(2, 2), ['docker.io/library/kontiki-test', '1', 'no', 'pod default/web']);
  assert.equal(rows[2], ['docker.io/library/small', '1', small.id.slice(7, 19), '2 kB', 'yes', '-']);
  assert.match(await refused('remove', small.id), 'is pinned: unpin it, or remove it with --force');

  const out = join(dir, 'out.tar');
  assert.match(await kontikiImage('export', 'small:1', out), `exported small:1 to ${out}`);
  assert.is(
    await kontikiImage('remove', 'small:1', 'small:2', '--force'),
    `untagged docker.io/library/small:1\nuntagged docker.io/library/small:2\ndeleted ${small.id}\nfreed 2 kB\n`,
  );
  await until('the node no longer shows it', async () => !(await namesOnNode()).includes('docker.io/library/small:1'));
  const [again] = JSON.parse(await kontikiImage('import', out, '-o', 'json')) as { id: string; references: string[] }[];
  assert.equal([again?.id, again?.references], [small.id, ['docker.io/library/small:1']]);
  assert.is(await kontikiImage('prune'), 'freed 0 B\n');
  assert.match(await kontikiImage('prune', '--all'), `deleted ${small.id}\nfreed 2 kB\n`);
  const left = JSON.parse(await kontikiImage('list', '-o', 'json')) as { references: string[]; usedBy: string[] }[];
  assert.equal(
    left.map(({ references, usedBy }) => [references, usedBy]),
    [[[image], ['pod default/web']]],
  );
});

test('an archive comes from standard input and from pipes, and is named on the way', async () => {
  const small = imageOf([layer(entry('piped', 'p'.repeat(200_000)))]);
  const archive = dockerArchive(join(dir, 'piped.tar'), [{ image: small, tags: ['piped:1'] }]);
  const command = `'${kontiki}' image import --config '${dir}/kontiki.yaml'`;
  const shell = (script: string) => promisify(execFile)('bash', ['-c', script]).catch((error: { stderr: string }) => error);
  for (const pipeline of [
    `cat '${archive}' | ${command} -`,
    `cat '${archive}' | ${command} /dev/stdin`,
    `${command} <(cat '${archive}')`,
  ]) {
    const imported = `imported docker.io/library/piped:1 (${small.id}, 200 kB)\n`;
    assert.equal(await shell(pipeline), { stdout: imported, stderr: '' }, pipeline);
    await kontikiImage('remove', 'piped:1');
  }
  const cutOff = `kontiki: failed to import -: invalid image archive: it is truncated\n`;
  assert.is((await shell(`head -c 100000 '${archive}' | ${command} -`)).stderr, cutOff);
  assert.is((await shell(`${command} - </dev/null`)).stderr, cutOff.replace('it is truncated', 'the file is empty'));
  assert.match(await kontikiImage('import', archive, '--name', 'team/app'), /^imported docker\.io\/team\/app:1 /);
  await kontikiImage('remove', 'team/app:1');
  assert.is(await refused('import', join(dir, 'absent')), `no such file: ${join(dir, 'absent')}`);
  assert.match(await refused('import', dir), 'oci-layout');
});

test('a full disk costs unused images, not those of pods, and the Node hears of it', async () => {
  const unused = imageOf([layer(entry('b', 'y'.repeat(50)))]);
  await lab.images.importArchive(
    dockerArchive(join(dir, 'unused.tar'), [{ image: unused, tags: ['unused:1'] }]),
    AbortSignal.timeout(240_000),
  );
  await lab.createPod('crashing', {
    containers: [{ name: 'main', image, imagePullPolicy: 'Never', command: ['false'] }],
  });
  await lab.deletePod('web');
  await lab.podUntil('crashing', 'waits between two runs', ({ containerStatuses }) =>
    containerStatuses?.some(({ state }) => state?.waiting?.reason === 'CrashLoopBackOff'),
  );
  disk.full = true;
  await lab.stopAgent();
  await lab.startAgent();
  await until('the unused image goes', async () => (await lab.images.find('unused:1')) === undefined);
  await until('that is not enough', () => lab.events.some(({ reason }) => reason === 'FreeDiskSpaceFailed'));
  assert.ok(await lab.images.find(image), 'a pod that waits to be restarted still needs its image');
  await until('the node no longer shows it', async () => !(await namesOnNode()).some((name) => name.includes('unused')));
  const event = lab.events.find(({ reason }) => reason === 'FreeDiskSpaceFailed');
  assert.equal(event, {
    pod: lab.options.nodeName,
    type: 'Warning',
    reason: 'FreeDiskSpaceFailed',
    message:
      'Failed to garbage collect required amount of images. Attempted to free 100 bytes, but only found 50 bytes eligible to free.',
  });
});

test('without an agent the command reports that', async () => {
  await lab.stopAgent();
  assert.match(await refused('list'), 'no daemon is listening on');
});

test.run();
