/** The container that a node runs before it starts, on hosts where that works and where it does not. */
import { execFileSync, spawnSync } from 'node:child_process';
import { globSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { executable } from '../../../src/agent/runtime/executable.ts';
import { defaultProfileFile } from '../../../src/agent/runtime/seccomp.ts';
import { tryContainer } from '../../../src/agent/runtime/trial-container.ts';
import { denials } from '../../../src/agent/runtime/trial-program.ts';
import { podProblems } from '../../../src/cluster/membership/linux/pod-checks.ts';
import { parseConfig } from '../../../src/config/linux/load.ts';
import { userNamespaceFix } from '../../../src/host/linux/processes/own-namespace.ts';
import { type RuntimeName, runtimeNames } from '../../../src/machinery/pods/runtime-names.ts';
import { suite } from '../../support/uvu.ts';

const test = suite('trial container');
const cgroup = `trial-test-${process.pid}`;
let dir: string;
let disk: string;

test.before.each(() => {
  dir = mkdtempSync(join(tmpdir(), 'kontiki-trial-'));
  disk = join(dir, 'disk');
  for (const name of ['disk', 'lower', 'upper', 'work']) mkdirSync(join(dir, name));
});
test.after.each(() => rmSync(dir, { recursive: true }));

const trial = (runtime: RuntimeName) => tryContainer({ runtime, scratchDir: join(disk, 'trial'), cgroup });

for (const runtime of runtimeNames) {
  test(`it runs with ${runtime} after an interrupted trial, and leaves nothing`, async () => {
    mkdirSync(join(disk, 'trial/state/trial'), { recursive: true });
    assert.equal(await trial(runtime), undefined);
    assert.equal(readdirSync(disk), []);
    assert.equal(globSync(`/sys/fs/cgroup/{,*/}${cgroup}`), []);
  });
}

const disks = [
  { type: 'overlay', options: 'lowerdir=lower,upperdir=upper,workdir=work', code: 'overlay', problems: 1 },
  { type: 'tmpfs', options: 'noexec', code: 'noexec', problems: 1 },
  { type: 'tmpfs', options: 'size=4k', code: 'inconclusive', problems: 0 },
];
for (const { type, options, code, problems } of disks) {
  test(`a data directory on ${type} with ${options} gives the result ${code}`, async () => {
    execFileSync('mount', ['-t', type, '-o', options, type, disk], { cwd: dir });
    try {
      assert.is((await trial('crun'))?.code, code);
      assert.is((await podProblems(parseConfig(`dataDir: ${disk}/data`, 'test'))).length, problems);
      assert.equal(readdirSync(disk), []);
    } finally {
      execFileSync('umount', [disk]);
    }
  });
}

/** What `install` finds when `wrapper` starts it. */
function problemsUnder(wrapper: string, ...args: string[]): string {
  const program = `import { podProblems } from './src/cluster/membership/linux/pod-checks.ts';
    import { parseConfig } from './src/config/linux/load.ts';
    console.log(...(await podProblems(parseConfig('dataDir: ${disk}', 'test'))));`;
  return execFileSync(wrapper, [...args, process.execPath, '--input-type=module', '-e', program], { encoding: 'utf8' }).trim();
}

test('a host whose default seccomp profile denies signals is refused', () => {
  const profile = JSON.parse(readFileSync(defaultProfileFile, 'utf8').replace('"kill",', ''));
  profile.syscalls.push({ names: ['kill'], action: 'SCMP_ACT_ERRNO', errnoRet: 1 });
  symlinkSync('/usr/bin', join(dir, 'bin'));
  mkdirSync(join(dir, 'share'));
  writeFileSync(join(dir, 'share/seccomp.json'), JSON.stringify(profile));

  assert.match(problemsUnder('env', `KONTIKI_TOOLS=${dir}`), denials.signal.action);
});

test('its program tells each denial, and takes no shortage for one', () => {
  writeFileSync(join(disk, 'trial'), executable('trial'), { mode: 0o700 });
  const exitCodeWith = (...faults: string[]) => {
    const strace = ['strace', '--follow-forks', '--output=/dev/null', ...faults];
    return spawnSync('unshare', ['--pid', '--fork', ...strace, 'chroot', disk, '/trial']).status;
  };

  assert.is(exitCodeWith(), 0);
  assert.is(readFileSync(join(disk, 'file')).length, 1);
  assert.is(exitCodeWith('--inject=write:error=ENOSPC', '--inject=clone:error=EAGAIN'), 0);

  assert.is(exitCodeWith('--inject=write:error=EACCES'), denials.write.exitCode);
  assert.is(exitCodeWith('--inject=clone:error=EPERM'), denials.fork.exitCode);
  assert.is(exitCodeWith('--inject=kill:error=EACCES'), denials.signal.exitCode);
  assert.is(exitCodeWith('--inject=openat:error=EACCES', '--trace-path=/proc/1/environ'), denials.inspect.exitCode);
});

test('a refusal names the user namespace in an unprivileged container, and only there', () => {
  // Some kernels allow all that pods need there, so the runtime is made to fail.
  symlinkSync('/usr/bin/false', join(dir, 'crun'));
  const path = `PATH=${dir}:${process.env.PATH}`;

  assert.match(problemsUnder('env', path, 'unshare', '--user', '--map-root-user', '--net', '--mount'), userNamespaceFix);

  const onHost = problemsUnder('env', path);
  assert.match(onHost, 'crun');
  assert.not.match(onHost, userNamespaceFix);
});

test.run();
