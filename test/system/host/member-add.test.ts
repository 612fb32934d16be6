/** `member add` under real login shells with noisy startup files. A stand-in for ssh runs the login shell here, as sshd would there. */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { addBySsh } from '../../../src/cli/nodes/by-ssh.ts';
import { suite } from '../../support/uvu.ts';

const test = suite('member add');
const { PATH } = process.env;
let root = '';
const program = (path: string, text: string) => writeFileSync(join(root, path), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
const temporary = 'tmp *';

test.before.each(() => {
  root = mkdtempSync(join(tmpdir(), 'kontiki-member-add-'));
  for (const directory of ['bin', 'home/photos', `home/${temporary}`]) mkdirSync(join(root, directory), { recursive: true });
  for (const file of ['thesis.txt', 'photos/1.jpg']) writeFileSync(join(root, 'home', file), 'mine');
  program('kontiki', `if [ "$1" = status ]; then echo '{"nodeName":"b"}'; else printf '%s\\n' "$@" "$(cat)" >${root}/asked; fi`);
  program('bin/id', 'echo 1000');
  program('bin/sudo', 'shift; echo Last login: never; exec "$@"');
  process.env.PATH = `${root}/bin:${PATH}`;
});
test.after.each(() => {
  process.env.PATH = PATH;
  rmSync(root, { recursive: true });
});

/** `before` and `after` are what the session does besides running the command. */
function login(shell: string, before = ':', after = ':'): void {
  const environment = `HOME=${root} TMPDIR='${root}/home/${temporary}'`;
  const run = `${shell} -c "$command"; status=$?`;
  program(
    'bin/ssh',
    `for command; do :; done; cd ${root}/home; export ${environment}\n${before}\n${run}\n${after}\nexit $status`,
  );
}

/** A witness, since no cluster has to report it as Ready. */
const add = (address = '10.0.0.1:7420') =>
  addBySsh(['pat@b'], join(root, 'kontiki'), { address, token: 'secret', witness: true }, {});
const failure = () =>
  add().then(
    () => 'joined',
    (error: Error) => error.message,
  );

function assertHomeUnchanged(): void {
  const found = readdirSync(join(root, 'home'), { recursive: true }).sort();
  assert.equal(found, ['photos', 'photos/1.jpg', 'thesis.txt', temporary]);
}

const greetings = [
  "echo '*** Authorized use only ***'",
  "printf '* '",
  "printf 'photos thesis.txt ' >&2",
  `echo '{"nodeName":"other"}'`,
  // As with `set -v`.
  'printf "%s\\n" "$command"',
];

for (const shell of ['bash', 'dash', 'busybox sh', 'fish --no-config', 'tcsh']) {
  test(`${shell}: the node joins whatever is printed before and after, and only the upload is deleted`, async () => {
    for (const greeting of greetings) {
      login(shell, greeting, greeting);
      const names = await add().catch((error: Error) => error.message);
      assertHomeUnchanged();
      assert.equal(names, ['b'], greeting);
    }
  });

  test(`${shell}: arguments arrive as they are`, async () => {
    login(shell);
    const address = `[fd00::1]:7420 * 'a' "b" \\\\ \\' !c $HOME $(id) \`id\` {d,e};`;
    await add(address);
    const requested = readFileSync(join(root, 'asked'), 'utf8').trim().split('\n');
    assert.equal(requested, ['install', '--witness', '--join', address, '--token-file', '-', 'secret']);
  });
}

test('a host without space for the binary gets no upload', async () => {
  program('bin/stat', 'echo 4096 1000 0');
  login('dash');
  assert.match(await failure(), ' 1 MiB');
  assert.not(readdirSync(root).includes('asked'));
});

test('closed ports are opened only with --open-ports, and a binary that reports none does not get that option', async () => {
  const closed = [{ firewall: 'ufw', command: 'ufw allow 80/tcp', ports: [{ port: 80, protocol: 'tcp', purpose: 'Ingresses' }] }];
  const installs = readFileSync(join(root, 'kontiki'), 'utf8');
  const opens = async (report: string, openPorts: boolean) => {
    program('kontiki', `case $* in *--check-ports) echo '${report}'; exit ;; esac\n${installs}`);
    await addBySsh(['pat@b'], join(root, 'kontiki'), { address: 'a:1', token: 'secret', witness: true, openPorts }, {});
    return readFileSync(join(root, 'asked'), 'utf8').includes('--open-ports');
  };

  login('dash');
  const report = JSON.stringify(closed);
  assert.equal([await opens(report, true), await opens(report, false), await opens('', true)], [true, false, false]);
});

test('a failed installation is reported without the greeting, and cleans up', async () => {
  program('kontiki', 'echo no space >&2; exit 1');
  login('bash', 'echo hello >&2', 'status=0');
  assert.is(await failure(), 'pat@b: no space');
  assertHomeUnchanged();
});

test('a session that runs no command, or consumes input, installs nothing', async () => {
  for (const before of ['echo Your account is locked; exit 0', 'read -r answer']) {
    login('bash', before);
    assert.match(await failure(), /^pat@b: /);
    assert.not.ok(readdirSync(root).includes('asked'));
    assertHomeUnchanged();
  }
});

test('the architecture is checked despite a greeting, unless a binary is named', async () => {
  login('bash', 'echo hello');
  process.env.KONTIKI_FILE = join(root, 'kontiki');
  const addOwn = () => addBySsh(['pat@b'], undefined, { address: 'a:1', token: 'secret', witness: true }, {});
  try {
    assert.equal(await addOwn(), ['b']);
    program('bin/uname', 'echo riscv64');
    assert.match(
      await addOwn()
        .catch((error: Error) => error.message)
        .then(String),
      '(riscv64)',
    );
    assert.equal(await add(), ['b']);
  } finally {
    delete process.env.KONTIKI_FILE;
  }
});

test.run();
