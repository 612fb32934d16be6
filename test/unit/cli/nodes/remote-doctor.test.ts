/** `doctor` and `config show` with a kubeconfig. */
import * as assert from 'uvu/assert';
import { hostSummary } from '../../../../src/cli/nodes/remote-doctor.ts';
import { type Finding, good, problem, warning } from '../../../../src/doctor/finding.ts';
import { errorCode } from '../../../../src/lib/errors.ts';
import { test } from '../../../support/uvu.ts';
import { kubeconfigOf, withMockApi } from '../../machinery/commands/kubeconfig/mock-api.ts';
import { printed } from '../printed.ts';

const failure = (code: number, reason: string) => ({
  kind: 'Status',
  status: 'Failure',
  code,
  reason,
  message: 'no',
  details: {},
});
const problems = { items: [{ id: 'pod/shop/web', cause: 'it crashes', fix: 'repair it' }], more: 0, unknown: [] };
const checklist = { items: [{ id: 'backups', state: 'open', message: 'none', command: 'set them up' }] };

async function run<T>(line: string, respond: (requested: string) => object): Promise<{ output: T; exitCode: unknown }> {
  let output = '';
  await withMockApi(respond, async ({ write, cluster }) => {
    const file = write('config', kubeconfigOf('mine', cluster, { token: 'a' }));
    output = await printed(...line.split(' '), '-o', 'json', '--kubeconfig', file);
  });
  const { exitCode = 0 } = process;
  process.exitCode = 0;
  return { output: JSON.parse(output), exitCode };
}

async function doctor(ofProblems: object, ofChecklist: object): Promise<unknown[]> {
  const { output, exitCode } = await run<Finding[]>('doctor', (requested) =>
    requested.startsWith('GET') ? ofProblems : ofChecklist,
  );
  return [exitCode, ...output.map(({ about, state }) => `${about}: ${state}`)];
}

test("an administrator gets the cluster's problems and the checklist, and nothing about this host", async () => {
  assert.equal(await doctor(problems, checklist), [
    0,
    'API: good',
    'cluster: warning',
    // This API relays no backup target.
    'backups: unknown',
    'checklist backups: hint',
    'checklist: hint',
  ]);
});

test('another user gets the problems alone', async () => {
  assert.equal(await doctor(problems, failure(403, 'Forbidden')), [0, 'API: good', 'cluster: warning', 'checklist: unknown']);
});

test('a lost quorum is a problem', async () => {
  const noQuorum = { nodeName: 'a', sinceMs: 1, lastContactMs: 1, unreachable: ['b', 'c'] };
  assert.equal(await doctor({ ...problems, items: [], noQuorum }, checklist), [1, 'quorum: problem']);
});

test('another Kubernetes is an error, and so is a check of this host with --kubeconfig', async () => {
  assert.is(await doctor(failure(404, 'NotFound'), {}).catch(errorCode), 'CommandFailed');
  for (const line of ['doctor --host', 'doctor --bundle']) assert.is(await run(line, () => ({})).catch(errorCode), 'Usage');
});

test("a host's summary is a problem only if one of its checks is", () => {
  const passing = [good('kernel', ''), warning('disk', '', '')];
  assert.equal([hostSummary(passing).state, hostSummary([...passing, problem('programs', '', '')]).state], ['hint', 'problem']);
});

test("config show lists the cluster's settings, without secrets", async () => {
  const spec = { backup: { to: 's3://b/p', s3: { accessKeyId: 'id', secretAccessKey: 'very-secret' } } };
  const { output } = await run<{ key: string; value: unknown }[]>('config show', () => ({ metadata: {}, spec }));
  assert.is(output.find(({ key }) => key === 'backup.to')?.value, 's3://b/p');
  assert.ok(output.every(({ key }) => key.startsWith('backup.')));
  assert.not.match(JSON.stringify(output), 'very-secret');
});

test.run();
