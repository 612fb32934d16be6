/** Attach through conmon delivers every byte or fails, and never blocks a container for good. */
import { once } from 'node:events';
import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import * as assert from 'uvu/assert';
import { rotateLog } from '../../../src/agent/pod-facts/linux/log-rotation.ts';
import { podPaths } from '../../../src/agent/pod-facts/record.ts';
import { parentOf } from '../../../src/host/linux/processes/process-identity.ts';
import type { Pod } from '../../../src/machinery/kinds/types.ts';
import { test } from '../../support/uvu.ts';
import { openStream } from './support/agent-client.ts';
import { AgentLab, until } from './support/agent-lab.ts';
import { attach, attachCases, exitCodeOf, startScript, stuckClient } from './support/attach-cases.ts';

let lab: AgentLab;
test.before(async () => {
  lab = await AgentLab.open();
});
test.after(() => lab.close());

function pidOf({ metadata }: Pod): number {
  return Number(readFileSync(join(podPaths(lab.dataDir, metadata.uid!).bundle('main', 0), 'pidfile'), 'utf8'));
}

const monitorOf = (pod: Pod): number => parentOf(pidOf(pod))!;

for (const [title, run] of Object.entries(attachCases)) test(title, () => run(lab));

// Not with containerd 1.6.20, which drops what it has not read when a container exits.
test('a reader that is slow to the end gets the last byte', async () => {
  await startScript(lab, 'tail', 'read go; head -c 14000000 /dev/zero; printf end', { stdinOnce: true });
  const session = await attach(lab, 'tail');
  session.slowDown();
  session.input('go\n');
  assert.is((await session.ended).status, 'Success');
  assert.equal([session.stdout.length, session.stdout.slice(-3)], [14_000_003, 'end']);
});

test('the last output arrives although the container has left input unread', async () => {
  const pod = await startScript(lab, 'unread', 'read go; head -c 2000000 /dev/zero; printf end');
  const session = await stuckClient(lab, pod);
  session.input('x'.repeat(2_000_000));
  session.resume();
  assert.is((await session.ended).status, 'Success');
  assert.is(session.stdout.length, 2_000_003);
});

test('a log that is rotated while conmon waits for a reader stays readable, and is reopened once', async () => {
  const pod = await startScript(lab, 'rotated', 'read go; echo first; head -c 4000000 /dev/zero; echo last');
  const session = await stuckClient(lab, pod);
  const rotate = () => rotateLog(podPaths(lab.dataDir, pod.metadata.uid!), 'main', 0, 1);
  // On a busy host, the output may only seem to have stalled.
  const monitor = monitorOf(pod);
  process.kill(monitor, 'SIGSTOP');
  const rotations = [await rotate(), await rotate()];

  const follower = await openStream(lab.options.agentSocket, '/logs/default/rotated/main?follow=true');
  // The headers can arrive before the file is open, and a later reader begins with the new file.
  await once(follower, 'readable');
  process.kill(monitor, 'SIGCONT');
  session.resume();
  assert.equal(rotations, [true, false]);
  assert.is((await text(follower)).length, 'first\nlast\n'.length + 4_000_000);
});

test('conmon discards no part of a log, however much the container has written', async () => {
  const bytes = 120 * 2 ** 20;
  const pod = await startScript(lab, 'talkative', `until [ -e /go ]; do sleep 0.1; done; head -c ${bytes} /dev/zero`);
  const monitor = monitorOf(pod);
  // Without an agent, nothing rotates the log.
  await lab.stopAgent();
  writeFileSync(`/proc/${pidOf(pod)}/root/go`, '');
  await until('the monitor to exit', () => parentOf(monitor) === undefined);
  const { size } = statSync(podPaths(lab.dataDir, pod.metadata.uid!).log('main', 0));
  await lab.startAgent();
  assert.ok(size > bytes, `the log has ${size} bytes`);
});

test('a restart of the agent frees the container of a stuck reader, whose session fails', async () => {
  const session = await stuckClient(lab, await startScript(lab, 'restart', 'read go; head -c 30000000 /dev/zero; exit 6'));
  await lab.stopAgent();
  await lab.startAgent();
  assert.is(await exitCodeOf(lab, 'restart'), 6);

  session.resume();
  assert.instance(await session.ended.catch((error: unknown) => error), Error);
});

test('a session fails when conmon is killed', async () => {
  const pod = await startScript(lab, 'orphan', 'cat', { stdinOnce: true });
  const session = await attach(lab, 'orphan');
  session.input('here');
  await until('the answer', () => session.stdout === 'here');

  process.kill(monitorOf(pod), 'SIGKILL');
  assert.is((await session.ended).status, 'Failure');
});

test.run();
