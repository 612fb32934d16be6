/**
 * Runs every command with only a kubeconfig. It changes the cluster's settings and keys, so it runs last. The cluster needs three
 * nodes and the image busybox:1.
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import type { ClientRequest } from 'node:http';
import { join, resolve } from 'node:path';
import type { Command } from 'commander';
import * as assert from 'uvu/assert';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { newRecoveryKey } from '../../../src/backup/encryption.ts';
import { kontikiProgram } from '../../../src/cli/program.ts';
import { commandAt, pathOf } from '../../../src/cli/tree/command.ts';
import { placeOf } from '../../../src/cli/tree/places.ts';
import { loadConfig } from '../../../src/config/linux/load.ts';
import type { Finding } from '../../../src/doctor/finding.ts';
import { errorCode, errorMessage } from '../../../src/lib/errors.ts';
import { configMaps } from '../../../src/machinery/resources/resources.ts';
import { keyFileOf, saveArchive } from '../../../src/migrate-engine/archive.ts';
import { withoutKontiki } from '../../support/isolation.ts';
import { execute, type Lab } from '../../support/lab.ts';
import { runOnOtherSystem } from '../../support/other-system.ts';
import { printedBy } from '../../unit/cli/printed.ts';
import { archiveOf, entry } from '../../unit/migrate-engine/fixtures.ts';
import type { AddTest } from './lanes.ts';

/**
 * `works`: exit code 0. `declined`: the command has reached the cluster, which has no such node or nothing to do it to; other
 * tests make these changes. Anything else is the code of an error that comes before any change.
 */
type Outcome = 'works' | 'declined' | (string & {});
/** With `input`, the command gets a process of its own. */
type Step = string | { line: string; outcome?: Outcome; input?: string };

const ending = (outcome: Outcome, ...lines: string[]): Step[] => lines.map((line) => ({ line, outcome }));
const compose = (line: string) => `compose -f compose.yaml ${line} -n shop`;

const ofAdministrator: Step[] = [
  ...['status', 'version', 'doctor --kubeconfig OWN', 'config show', 'member list', 'alert list', 'ui --no-open'],
  ...['kubeconfig --kubeconfig OWN --file new.kubeconfig', 'why cluster', 'what-if peer-2 fails', 'top nodes', 'manifests prune'],
  ...['member add', 'member promote peer-3', 'member auto peer-3', 'token create', 'token list', 'key rotate'],
  ...ending('declined', 'member demote nobody', 'member remove nobody', 'token revoke nothing'),
  ...['member reboot --status', 'upgrade check', 'upgrade status'],
  ...ending('declined', 'upgrade start compose.yaml', 'upgrade pause', 'upgrade resume', 'upgrade rollback'),
  ...['access add ann --role edit -n shop -o ann.kubeconfig', 'access renew ann', 'access list'],

  ...['image import image.tar -n shop', 'image list -n shop', 'image remove spare:1 -n shop', 'image prune -n shop'],
  ...['compose -f compose.yaml config', 'compose -f compose.yaml convert'],
  ...['up --volume-size 32Mi', 'ps', 'logs', 'releases', 'restart'].map(compose),
  { line: 'compose -f compose.yaml exec -n shop -T web touch /data/file', input: '' },
  { line: 'compose -f compose.yaml run -n shop --volume-size 32Mi --rm -T job true', input: '' },
  ...ending('declined', compose('rollback 9')),
  ...ending('BadComposeFile', compose('pull nothing')),
  ...['history sts/web -n shop', 'diff sts/web -n shop --at 1s', 'restore sts/web -n shop --at 1s --dry-run'],
  ...['logs --list -n shop', 'logs -n shop --since 1h', 'audit -n shop --since 1h'],

  ...['setup dismiss firewall', 'setup addresses --api 10.77.0.200 --dry-run'],
  { line: 'setup alerts webhook --dry-run', input: 'https://alerts.example\n\n' },
  { line: 'setup heartbeat --dry-run', input: 'https://monitor.example\n' },

  ...['backup key create recovery.key', 'backup key show', 'backup key replace next.key --yes', 'backup key off --yes'],
  ...['setup backups TARGET', 'backup init', 'backup create --volumes', 'backup create state.snapshot'],
  ...['backup list', 'backup verify latest', 'backup verify', 'backup resume'],
  ...['volume list', 'volume backup list', 'volume backup create data data.backup -n shop'],
  ...['volume backup restore restored latest --of data -n shop', 'volume import imported data.backup -n shop'],
  ...['volume backup list-files data.backup', 'volume backup copy-files data.backup /file .'],
  ...ending(
    'declined',
    'volume move absent --to peer-1',
    'volume mirror absent',
    'volume verify absent',
    'volume evacuate nobody',
  ),
  ...ending('declined', 'volume accept-loss absent', 'volume resolve absent --keep peer-1', 'volume purge absent'),

  ...['migrate check-ingresses ingress.json', 'migrate import moved --yes'],
  // Kontiki is no source for a migration.
  ...ending('declined', 'migrate export other'),
  ...['stop', 'start'].map(compose),
];

const ofNamespaceUser: Step[] = [
  ...['doctor --kubeconfig OWN', 'why sts/web', 'why cluster', 'top pods', 'history sts/web', 'logs --list', 'image list'],
  ...['ui --no-open', compose('ps')],
  ...ending(
    'declined',
    'status',
    'member list',
    'member add',
    'token create',
    'kubeconfig',
    'key rotate',
    'config show --kubeconfig OWN',
  ),
  ...ending(
    'declined',
    'access add eve --role cluster-admin',
    'setup dismiss alerts',
    'backup create stolen.snapshot',
    'backup list',
  ),
  ...ending('NeedsNode', 'logs'),
];

const cleanUp: Step[] = [compose('down --volumes'), 'access revoke ann --yes'];

const devVerbs = [
  'ports',
  'status',
  'kill 1',
  'stop 1',
  'start 1',
  'move 1 10.77.0.9',
  'pause 1',
  'resume 1',
  'stall 1 1',
  'fill 1',
];
const moreDevVerbs = ['free 1', 'cut 1', 'slow-disk 1 --ms 1', 'heal', 'shell 1', 'load image.tar', 'image import image.tar'];

/** Those that would make this host a node, or remove its service, stop at their options or at a missing file. */
const ofHost: Step[] = [
  ...ending('NeedsNode', 'logs', 'reset', 'quorum recover', 'image export web web.tar', 'image pin web', 'image unpin web'),
  ...ending('Usage', 'install --witness', 'up --witness --new-cluster', 'uninstall', 'dev up --nodes 0'),
  ...ending('ENOENT', 'backup restore missing.snapshot'),
  ...ending('NoLab', ...[...devVerbs, ...moreDevVerbs].map((verb) => `dev ${verb}`)),
  ...['dev down', 'config check config.yaml'],
];

const service = { image: 'busybox:1', command: 'sleep 1000', stop_grace_period: '1s' };
const files = {
  'compose.yaml': {
    name: 'shop',
    services: { web: { ...service, volumes: ['data:/data'] }, job: { ...service, profiles: ['jobs'] } },
    volumes: { data: {} },
  },
  'ingress.json': { apiVersion: 'networking.k8s.io/v1', kind: 'Ingress', metadata: { name: 'web' }, spec: {} },
};

async function writeExport(dir: string): Promise<void> {
  const { secret, recipient } = await newRecoveryKey();
  mkdirSync(dir);
  writeFileSync(keyFileOf(dir), secret);
  await saveArchive(dir, { ...archiveOf(entry(configMaps, 'moved')), recipient });
}

const partsOf = (step: Step) => ({ outcome: 'works', ...(typeof step === 'string' ? { line: step } : step) });

/** The command of a line, parsed but not run. */
function commandOf(line: string): Command {
  const program = throwing(kontikiProgram());
  const words = line.replace(' -f compose.yaml', '').split(' ');
  const length = words.findLastIndex((_, at) => commandAt(program, words.slice(0, at + 1))) + 1;
  const command = commandAt(program, words.slice(0, length)) as Command;
  command.args = command.parseOptions(words.slice(length)).operands;
  return command;
}

interface Result {
  /** The error's code, or `works`. */
  code: string;
  text: string;
  /** The methods of its requests to the API. Unknown for another process. */
  methods?: string[];
}

/** Commander would end this process for a wrong option, and leave the cluster running. */
function throwing(command: Command): Command {
  command.commands.forEach(throwing);
  return command.exitOverride();
}

/** A process for each command would cost CI a CPU minute. */
async function runHere(words: string[]): Promise<Result> {
  const result = { code: 'works', text: '', methods: [] as string[] };
  const onResponse = (message: unknown) => result.methods.push((message as { request: ClientRequest }).request.method);
  const run = async () => {
    result.text = await printedBy(() => throwing(kontikiProgram()).parseAsync(words, { from: 'user' })).catch(
      (error: unknown) => {
        result.code = errorCode(error) ?? 'Unknown';
        return errorMessage(error);
      },
    );
  };

  subscribe('http.client.response.finish', onResponse);
  const notes = await printedBy(run, process.stderr).finally(() => unsubscribe('http.client.response.finish', onResponse));
  if (process.exitCode) result.code = `exit code ${process.exitCode}`;
  process.exitCode = 0;
  return { ...result, text: result.text + notes };
}

const resultOf = ({ code, stdout, stderr }: { code: number; stdout: string; stderr: string }): Result => ({
  code: code === 0 ? 'works' : (code === 1 && /code: '(\w+)'/.exec(stderr)?.[1]) || `exit code ${code}`,
  text: stdout + stderr,
});

function isAsExpected({ code, methods }: Result, outcome: Outcome): boolean {
  if (outcome === 'works') return code === 'works';
  if (outcome === 'declined') return ['CommandFailed', 'Usage'].includes(code) && methods?.length !== 0;
  return code === outcome && (methods ?? []).every((method) => method === 'GET');
}

/** On `darwin`, each command that does not run anywhere must be refused. */
export function addEveryCommandTests(test: AddTest, lab: Lab, platform: 'linux' | 'darwin'): void {
  const [launcher, client] = [resolve('kontiki'), resolve('dist/client.cjs')];
  const [dir, target] = [join(lab.dir, 'workstation'), join(lab.dir, 'every-command-backups')];
  const { KUBECONFIG: ofAdmin } = lab.asAdministrator;

  /** Runs in `dir`, on a host without a node. */
  const onWorkstation = (kubeconfig: string, run: () => Promise<void>) =>
    withoutKontiki(async () => {
      process.chdir(dir);
      Object.assign(process.env, { KUBECONFIG: kubeconfig, KONTIKI_TRACE: '1' });
      try {
        await run();
        assert.not(existsSync(loadConfig().dataDir), 'a command has made a data directory');
      } finally {
        for (const name of ['KUBECONFIG', 'KONTIKI_TRACE']) delete process.env[name];
      }
    });

  async function run(line: string, input?: string): Promise<Result> {
    const words = line
      .replace('TARGET', target)
      .replace('OWN', process.env.KUBECONFIG ?? '')
      .split(' ');
    if (platform === 'darwin') return resultOf(await runOnOtherSystem(platform, words, process.env.KUBECONFIG, client, input));
    return input === undefined ? runHere(words) : resultOf(await execute(launcher, words, { input }));
  }

  const runAll = (kubeconfig: string, steps: readonly Step[]) =>
    onWorkstation(kubeconfig, async () => {
      const failures: string[] = [];
      for (const { line, outcome, input } of steps.map(partsOf)) {
        const expected = platform === 'linux' || placeOf(commandOf(line)) === 'anywhere' ? outcome : 'NeedsNode';
        const result = await run(line, input);
        if (!isAsExpected(result, expected)) failures.push(`${line}: ${result.code} instead of ${expected}\n${result.text}`);
      }
      assert.is(failures.length, 0, failures.join('\n\n'));
    });

  test('every command is listed for the test with only a kubeconfig', async () => {
    const paths = [...ofAdministrator, ...cleanUp, ...ofHost].map((step) => pathOf(commandOf(partsOf(step).line)));
    // test/unit/cli/tree.test.ts demands an example for each command.
    const documented = (command: Command): string[] =>
      command.declared.examples.length > 0 ? [pathOf(command)] : command.commands.flatMap(documented);
    assert.equal([...new Set(paths)].sort(), documented(kontikiProgram()).sort());
  });

  test("whatever concerns the cluster works with an administrator's kubeconfig", async () => {
    for (const one of [dir, target]) mkdirSync(one);
    for (const [name, content] of Object.entries(files)) writeFileSync(join(dir, name), JSON.stringify(content));
    writeFileSync(join(dir, 'config.yaml'), 'nodeName: spare');
    writeImageArchive(join(dir, 'image.tar'), busyboxImage('spare:1'));
    await writeExport(join(dir, 'moved'));
    await lab.ok(['create', 'namespace', 'shop']);
    await lab.ok(['patch', 'clustersettings', 'cluster', '--type=merge', '-p', '{"spec":{"backup":{"onRootDisk":true}}}']);

    await runAll(ofAdmin, ofAdministrator);
  });

  test("a namespace's user gets answers about that namespace, and nothing that is an administrator's", async () => {
    await runAll(join(dir, 'ann.kubeconfig'), ofNamespaceUser);
    await runAll(ofAdmin, cleanUp);
  });

  test('a command for one host changes nothing', () => runAll(ofAdmin, ofHost));

  if (platform !== 'linux') return;

  test("root's doctor on a host without a node checks both that host and the kubeconfig's cluster", () =>
    onWorkstation(ofAdmin, async () => {
      const { stdout } = await execute(launcher, ['doctor', '-o', 'json']);
      const checks = (JSON.parse(stdout) as Finding[]).map(({ about }) => about);
      for (const about of ['kernel', 'API', 'checklist']) assert.ok(checks.includes(about), stdout);
    }));
}
