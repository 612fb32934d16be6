/** Runs every command of docs/user/quick-start.md in order, and checks the page's claims about it. */
import { globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { labExists } from '../../../src/local-cluster/state/state.ts';
import { untilWith } from '../../support/until.ts';
import { suite } from '../../support/uvu.ts';
import { commandsOf, linkCheckout, Terminal } from './reader.ts';

const page = 'docs/user/quick-start.md';
const test = suite(page);
const dir = mkdtempSync(join(tmpdir(), 'ktk-'));
const clusterDir = join(dir, '.kontiki');
const terminal = new Terminal(dir);

const documentedUrl = 'http://hello.localhost:8080/';
/** The one departure from the page: if port 8080 is in use, `npm start` prints another URL. */
let printedUrl = documentedUrl;

/** Repeats `check` until it passes, as a reader would. */
async function eventually(check: () => unknown): Promise<void> {
  const until = untilWith({ timeoutMs: 120_000, intervalMs: 500, ignoresErrors: true });
  await until('the output matches the manual', async () => {
    await check();
    return true;
  });
}

const prints =
  (pattern: RegExp, input?: string) =>
  async (command: string): Promise<void> =>
    assert.match(await terminal.run(command, input), pattern);

/** Interrupts the command once its output passes `check`. */
async function runUntil(command: string, check: (output: string) => unknown): Promise<void> {
  const running = terminal.start(command);
  await eventually(() => check(running.output())).finally(running.interrupt);
}

/** The node of each pod that `kubectl get pods -o wide` last showed as running. */
function nodesOfRunningPods(table: string): string[] {
  const rows = new Map(table.split('\n').map((row) => [row.split(' ')[0], row]));
  return [...rows.values()].flatMap((row) => / 1\/1 +Running .* (peer-\d)/.exec(row)?.[1] ?? []);
}

/** How to run a command and check its result. Any other command of the page only has to succeed. */
const checks: Record<string, (command: string) => Promise<void>> = {
  async 'npm start'(command) {
    const url = /^Open (http:\/\/hello\.localhost:\d+\/) /m.exec(await terminal.run(command))?.[1];
    assert.ok(url, 'npm start prints the URL of the example');
    printedUrl = url;
  },
  [`curl ${documentedUrl}`]: (command) =>
    prints(/^hello from hello-\S+ on peer-\d$/m)(command.replace(documentedUrl, printedUrl)),
  './kontiki dev ports': prints(/127\.0\.0\.1:\d+ .*Service default\/hello/),
  'kubectl get nodes -o wide': prints(/(^peer-\d +Ready .*\n){3}/m),
  async 'kubectl get pods -o wide'(command) {
    assert.equal(nodesOfRunningPods(await terminal.run(command)).sort(), ['peer-1', 'peer-2', 'peer-3']);
  },
  'kubectl exec -it deploy/hello -- sh': prints(/^in hello-/m, 'echo in $HOSTNAME; exit\n'),
  'kubectl exec deploy/hello -- getent hosts hello': prints(/^10\.77\.\S+ +hello\.default\.svc/),
  'kubectl get service hello': prints(/^hello +NodePort .* 80:\d+\/TCP/m),
  async 'kubectl scale deployment hello --replicas=5'(command) {
    await terminal.run(command);
    await terminal.run('kubectl wait deployment/hello --for=jsonpath={.status.readyReplicas}=5 --timeout=120s');
  },
  'kubectl logs -f deploy/hello': (command) =>
    runUntil(command, async (output) => {
      // The web server logs only requests, and any of the pods may get this one.
      await terminal.run(`curl ${printedUrl}`);
      assert.match(output, 'response:200');
    }),
  './kontiki dev status': prints(/^peer-\d .* leader /m),
  'kubectl get pods -o wide -w': (command) =>
    runUntil(command, (output) => assert.is(nodesOfRunningPods(output).filter((node) => node !== 'peer-1').length, 5, output)),
  './kontiki dev shell 3': prints(/inet 10\.77\.0\.3\//, 'ip address; exit\n'),
  async './kontiki dev down'(command) {
    await terminal.run(command);
    assert.not.ok(labExists(clusterDir));
    assert.equal(globSync('peer-*', { cwd: clusterDir }), []);
  },
};

const commands = commandsOf(page);
const [, faults = ''] = /^Other faults .*?: (.*)$/m.exec(readFileSync(page, 'utf8')) ?? [];
const otherFaults = [...faults.matchAll(/`(.*?)`/g)].map(([, fault]) => `./kontiki dev ${fault}`);

test.before(() => linkCheckout(dir));

test.after(async () => {
  if (labExists(clusterDir)) await terminal.run('./kontiki dev down');
  rmSync(dir, { recursive: true });
});

test('the page has every command that is checked here', () => {
  assert.equal(
    Object.keys(checks).filter((command) => !commands.includes(command)),
    [],
  );
  assert.ok(otherFaults.length > 0, 'the page lists other faults');
});

// One test, since each command needs those before it. The last one removes the cluster.
test('the commands work as written', async () => {
  for (const command of commands.toSpliced(-1, 0, ...otherFaults)) await (checks[command]?.(command) ?? terminal.run(command));
});

test.run();
