import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  closeSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { resetText } from '../../../../../src/cli/nodes/reset-command.ts';
import { resetNode, volumesOf } from '../../../../../src/cluster/membership/linux/reset.ts';
import { type NodeConfig, pathsOf } from '../../../../../src/config/config.ts';
import { parseConfig } from '../../../../../src/config/linux/load.ts';
import { agentOptions } from '../../../../../src/daemon/agent/agent-options.ts';
import { linuxHost } from '../../../../../src/host/linux/index.ts';
import { silentLogger } from '../../../../../src/lib/logging/logger.ts';
import { VolumeClaims } from '../../../../../src/storage/local/stored-volumes.ts';
import { asRoot } from '../../../../support/as-root.ts';
import { until } from '../../../../support/until.ts';
import { test } from '../../../../support/uvu.ts';

const reset = (config: NodeConfig, volumes: 'keep' | 'delete' = 'keep') => resetNode(config, volumes, silentLogger);

for (const command of ['up', 'restore', 'recover']) {
  test(`a node on which kontiki ${command} works is not reset, and is once that has ended`, async () => {
    const dataDir = mkdtempSync(join(tmpdir(), 'ktk-reset-'));
    const config = parseConfig(`{dataDir: ${dataDir}, agent: {cgroupRoot: kontiki-reset-test-${process.pid}}}`, 'test');
    const { run, lock } = pathsOf(dataDir);
    mkdirSync(run);
    // The lock's holder keeps the directory open.
    const dir = openSync(run, 'r');
    const holder = spawn('sh', ['-c', 'echo on; read line', 'kontiki', command], { stdio: ['pipe', 'pipe', 'ignore', dir] });
    closeSync(dir);
    try {
      await once(holder.stdout!, 'data');
      writeFileSync(lock, String(holder.pid));
      const refusal = await reset(config).catch((error: Error) => error.message);
      assert.is(
        refusal,
        `kontiki ${command} is already running on this host (PID ${holder.pid}); stop it first: kill ${holder.pid}${command === 'up' ? ', or, for the service: systemctl stop kontiki' : ''}`,
      );
      assert.ok(existsSync(lock));
      const ended = once(holder, 'exit');
      holder.stdin!.end('\n');
      await ended;
      await reset(config);
      assert.not.ok(existsSync(dataDir));
    } finally {
      holder.kill('SIGKILL');
      rmSync(dataDir, { recursive: true, force: true });
    }
  });
}

const configOf = (dataDir: string) =>
  parseConfig(JSON.stringify({ dataDir, agent: { cgroupRoot: `kontiki-reset-test-${process.pid}` } }), 'test');

asRoot(test)('what is mounted below the data directory stays, also when that is written with a slash at its end', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'ktk-reset-'));
  const [dataDir, volume, theirs] = ['data', 'data/run/volume', 'theirs'].map((name) => join(dir, name)) as [
    string,
    string,
    string,
  ];
  for (const path of [volume, theirs]) mkdirSync(path, { recursive: true });
  writeFileSync(join(theirs, 'file'), '');
  execFileSync('mount', ['--bind', theirs, volume]);
  try {
    await reset(configOf(`${dataDir}/`));
    assert.equal([existsSync(dataDir), readdirSync(theirs)], [false, ['file']]);
  } finally {
    // In case the reset left it mounted.
    spawnSync('umount', [volume]);
    rmSync(dir, { recursive: true, force: true });
  }
});

asRoot(test)(
  "the agent's directory may be a link: it works at the real place, and a reset removes that, but not what is mounted there",
  async () => {
    const dir = mkdtempSync(join(tmpdir(), 'ktk-reset-'));
    const [agent, volume, theirs] = ['disk/agent', 'disk/agent/pods/volume', 'theirs'].map((name) => join(dir, name)) as [
      string,
      string,
      string,
    ];
    for (const path of [join(dir, 'data'), volume, theirs]) mkdirSync(path, { recursive: true });
    symlinkSync(agent, join(dir, 'data/agent'));
    writeFileSync(join(theirs, 'file'), '');
    const config = configOf(join(dir, 'data'));
    assert.is(agentOptions(config, pathsOf(config.dataDir), linuxHost()).dataDir, agent);
    execFileSync('mount', ['--bind', theirs, volume]);
    try {
      await reset(config);
      assert.equal([existsSync(agent), readdirSync(theirs)], [false, ['file']]);
    } finally {
      // In case the reset left it mounted.
      spawnSync('umount', [volume]);
      rmSync(dir, { recursive: true, force: true });
    }
  },
);

test('a reset keeps the volumes of PVCs and lists their owners; it deletes them only on request', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'ktk-reset-'));
  const [dataDir, agent] = [join(dir, 'data'), join(dir, 'disk/agent')];
  for (const path of [dataDir, ...['volumes', 'volume-copies', 'images'].map((name) => join(agent, name))])
    mkdirSync(path, { recursive: true });
  symlinkSync(agent, join(dataDir, 'agent'));
  writeFileSync(join(dataDir, 'identity.json'), '{}');
  const claims = new VolumeClaims(agent);
  claims.note('pvc-1', 'shop/db');
  for (const name of ['pvc-1.ext4', 'pvc-2.raw', 'pvc-3.ext4.new']) writeFileSync(join(agent, 'volumes', name), 'x'.repeat(2048));
  for (const name of ['pvc-4.ext4', 'pvc-4.ext4.json']) writeFileSync(join(agent, 'volume-copies', name), 'x'.repeat(2048));
  writeFileSync(join(agent, 'volumes', 'pvc-4.ext4'), '');
  const config = configOf(dataDir);
  try {
    await reset(config);
    const kept = ['volume-claims.json', 'volume-copies', 'volumes'];
    assert.equal([readdirSync(dataDir), readdirSync(agent).sort()], [['agent'], kept]);
    const found = volumesOf(config);
    assert.equal(
      found.map(({ handle, claim, bytes }) => [handle, claim, bytes]),
      [
        ['pvc-1', 'shop/db', 2048],
        ['pvc-2.raw', undefined, 2048],
        ['pvc-4', undefined, 2048],
      ],
    );
    const printedText = resetText({ nodeName: 'one', dataDir }, found, true);
    assert.match(printedText, /DELETED.*\n.*\none +shop\/db +2Ki +pvc-1\n/);
    await reset(config, 'delete');
    assert.equal([existsSync(dataDir), existsSync(agent)], [false, false]);
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
});

test('a reset keeps files of volumes that it cannot list', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'ktk-reset-'));
  const asideDir = join(dataDir, 'agent/volumes/.aside');
  mkdirSync(asideDir, { recursive: true });
  writeFileSync(join(asideDir, 'pvc-1.ext4'), 'x');
  try {
    await reset(configOf(dataDir));
    assert.equal(readdirSync(asideDir), ['pvc-1.ext4']);
  } finally {
    rmSync(dataDir, { recursive: true, force: true });
  }
});

test("a reset leaves a user's files in the data directory", async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'ktk-reset-'));
  for (const name of ['raft', 'backups']) mkdirSync(join(dataDir, name));
  writeFileSync(join(dataDir, 'state.snapshot'), 'x');
  try {
    await reset(configOf(dataDir), 'delete');
    assert.equal(readdirSync(dataDir).sort(), ['backups', 'state.snapshot']);
  } finally {
    rmSync(dataDir, { recursive: true, force: true });
  }
});

test("a reset leaves a user's files in the target of a symlinked agent directory", async () => {
  const dir = mkdtempSync(join(tmpdir(), 'ktk-reset-'));
  const [dataDir, disk] = [join(dir, 'data'), join(dir, 'disk')];
  const theirs = ['images.tar', 'photos', 'volume-backups'];
  for (const path of [dataDir, ...['images', 'volumes', 'volumes.held', ...theirs].map((name) => join(disk, name))])
    mkdirSync(path, { recursive: true });
  writeFileSync(join(disk, 'dns.json.new'), '');
  symlinkSync(disk, join(dataDir, 'agent'));
  try {
    await reset(configOf(dataDir), 'delete');
    assert.equal([existsSync(dataDir), readdirSync(disk).sort()], [false, theirs]);
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
});

asRoot(test)("a reset leaves a user's mounts in the data directory and beside the agent's files", async () => {
  const dir = mkdtempSync(join(tmpdir(), 'ktk-reset-'));
  const mounts = ['data/my backups', 'disk/media/films'].map((name) => join(dir, name));
  for (const path of mounts) mkdirSync(path, { recursive: true });
  symlinkSync(join(dir, 'disk'), join(dir, 'data/agent'));
  try {
    for (const path of mounts) {
      execFileSync('mount', ['-t', 'tmpfs', 'test', path]);
      writeFileSync(join(path, 'file'), '');
    }
    await reset(configOf(join(dir, 'data')));
    for (const path of mounts) assert.ok(existsSync(join(path, 'file')), path);
  } finally {
    for (const path of mounts) spawnSync('umount', [path]);
    rmSync(dir, { recursive: true, force: true });
  }
});

asRoot(test)("a disk that is mounted as the agent's directory stays mounted, and loses only Kontiki's files", async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'ktk-reset-'));
  const agent = join(dataDir, 'agent');
  mkdirSync(agent);
  execFileSync('mount', ['-t', 'tmpfs', 'test', agent]);
  try {
    for (const name of ['images', 'photos']) mkdirSync(join(agent, name));
    await reset(configOf(dataDir));
    assert.equal(readdirSync(agent), ['photos']);
  } finally {
    spawnSync('umount', [agent]);
    rmSync(dataDir, { recursive: true, force: true });
  }
});

asRoot(test)('a data directory that is a disk of its own is emptied and stays', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'ktk-reset-'));
  execFileSync('mount', ['-t', 'tmpfs', 'test', dataDir]);
  try {
    mkdirSync(join(dataDir, 'raft'));
    await reset(configOf(dataDir));
    assert.equal(readdirSync(dataDir), []);
  } finally {
    execFileSync('umount', [dataDir]);
    rmSync(dataDir, { recursive: true });
  }
});

test('a reset logs what it removes and why', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'ktk-reset-'));
  const logged: unknown[] = [];
  await resetNode(configOf(dataDir), 'keep', { info: (fields) => logged.push(fields) });

  assert.equal(logged, [{ code: 'DataRemoved', target: dataDir, reason: { type: 'command', command: 'kontiki reset' } }]);
  assert.not.ok(existsSync(dataDir));
});

const losetup = (...args: string[]) => execFileSync('losetup', args, { encoding: 'utf8' }).trim();
const devicesBelow = (dir: string) =>
  JSON.parse(losetup('--list', '--json'))
    .loopdevices.filter((device: Record<string, string>) => device['back-file']?.startsWith(dir))
    .map(({ name }: { name: string }) => name);

for (const volumes of ['keep', 'delete'] as const) {
  asRoot(test)(`a reset detaches the node's raw volumes, and no other device (${volumes})`, async () => {
    const dir = mkdtempSync(join(tmpdir(), 'ktk-reset-'));
    symlinkSync(dir, join(dir, 'link'));
    const config = configOf(join(dir, 'link/data'));
    const stored = join(pathsOf(config.dataDir).agent, 'volumes');
    mkdirSync(stored, { recursive: true });
    const [, theirs] = [join(stored, 'pvc-1.raw'), join(dir, 'theirs.raw')].map((file) => {
      writeFileSync(file, Buffer.alloc(4096));
      return losetup('--find', '--show', file);
    });

    try {
      await reset(config, volumes);
      await until('one device is left', () => devicesBelow(dir).length < 2);
      assert.equal(devicesBelow(dir), [theirs]);
    } finally {
      for (const device of devicesBelow(dir)) losetup('--detach', device);
      rmSync(dir, { recursive: true });
    }
  });
}

test.run();
