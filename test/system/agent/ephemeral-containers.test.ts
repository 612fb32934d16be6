/** Ephemeral containers in a running pod. */

import * as assert from 'uvu/assert';
import { configMaps, pods } from '../../../src/machinery/resources/resources.ts';
import { test } from '../../support/uvu.ts';
import { getText } from './support/agent-client.ts';
import { AgentLab, image, until } from './support/agent-lab.ts';

let lab: AgentLab;
test.before(async () => {
  lab = await AgentLab.open();
});
test.after(() => lab.close());

const container = (name: string, script: string, more: object = {}) => ({ name, image, command: ['sh', '-c', script], ...more });
const add = (pod: string, ...ephemeralContainers: object[]) =>
  lab.api.patch(
    pods,
    pod,
    'strategic',
    { spec: { ephemeralContainers } },
    { namespace: 'default', subresource: 'ephemeralcontainers' },
  );
const log = (pod: string, name: string, wanted: RegExp) =>
  until(`the log of ${name}`, async () =>
    wanted.test((await getText(lab.options.agentSocket, `/logs/default/${pod}/${name}`)).text),
  );

test('one is started beside what runs, ends, and is not started again', async () => {
  await lab.createPod('debugged', { containers: [container('main', 'exec sleep 1234')] });
  await lab.running('debugged');
  await lab.create(configMaps, { metadata: { name: 'late', namespace: 'default' }, data: { WORD: 'from-late' } });
  const envFrom = [{ configMapRef: { name: 'late' } }];
  await add('debugged', container('brief', 'echo hello $WORD; cat /proc/[0-9]*/cmdline; exit 3', { envFrom }));
  const pod = await lab.podUntil(
    'debugged',
    'its container ended',
    ({ ephemeralContainerStatuses }) => ephemeralContainerStatuses?.[0]?.state?.terminated?.exitCode === 3,
  );
  assert.is(pod.status?.phase, 'Running');
  assert.ok(pod.status?.containerStatuses?.every(({ ready, restartCount }) => ready && restartCount === 0));
  await log('debugged', 'brief', /hello from-late/);
  const { text } = await getText(lab.options.agentSocket, '/logs/default/debugged/brief');
  assert.not.match(text, '1234', 'without a target it sees only itself');
  await lab.stopAgent();
  await lab.startAgent();
  await add('debugged', container('other', 'echo two; exec sleep 1000'));
  await log('debugged', 'other', /two/);
  const later = await lab.api.get(pods, 'debugged', { namespace: 'default' });
  const status = later.status?.ephemeralContainerStatuses?.find(({ name }) => name === 'brief');
  assert.is(status?.restartCount, 0);
});

test('with a target it sees the target’s processes', async () => {
  await lab.createPod('aimed', { containers: [container('main', 'exec sleep 1234'), container('next', 'exec sleep 4321')] });
  await lab.running('aimed');
  // The target's shell may not have become `sleep` yet.
  const script = 'while true; do cat /proc/1/cmdline; echo; sleep 0.1; done';
  await add('aimed', container('look', script, { targetContainerName: 'main' }));
  await log('aimed', 'look', /sleep\0?1234/);
  const { text } = await getText(lab.options.agentSocket, '/logs/default/aimed/look');
  assert.not.match(text, '4321');
  const pod = await lab.api.get(pods, 'aimed', { namespace: 'default' });
  assert.not.ok(pod.status?.ephemeralContainerStatuses?.[0]?.ready);
});

test('a pod ends without waiting for one, and takes it along', async () => {
  const main = container('main', 'until [ -e /tmp/end ]; do sleep 0.1; done');
  await lab.createPod('short', { restartPolicy: 'Never', containers: [main] });
  await lab.running('short');
  await add('short', container('long', 'trap "exit 0" TERM; echo set; while true; do sleep 0.1; done'));
  await log('short', 'long', /set/);
  await lab.shell('short', 'touch /tmp/end');
  await lab.podUntil(
    'short',
    'succeeded, with nothing left running',
    ({ phase, ephemeralContainerStatuses }) =>
      phase === 'Succeeded' && ephemeralContainerStatuses?.[0]?.state?.terminated?.exitCode === 0,
  );
});

test.run();
