/** Graceful node shutdown: how pods terminate, and what becomes of them. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { shutdownActionOf } from '../../../src/agent/pods/graceful-shutdown.ts';
import type { Container, OwnerReference, PodSpec } from '../../../src/machinery/kinds/types.ts';
import { nodes, pods } from '../../../src/machinery/resources/resources.ts';
import { test } from '../../support/uvu.ts';
import { AgentLab, image, until } from './support/agent-lab.ts';

const ownedBy = (kind: string): OwnerReference[] => [{ apiVersion: 'apps/v1', kind, name: 'o', uid: 'u', controller: true }];

test('a pod moves if its owner replaces it and a node can take it; one that must not run twice is marked Failed', () => {
  const outcomeOf = (restartPolicy: PodSpec['restartPolicy'], kind: string | undefined, othersTakePods = true) =>
    shutdownActionOf(
      { metadata: { name: 'p', ...(kind && { ownerReferences: ownedBy(kind) }) }, spec: { containers: [], restartPolicy } },
      othersTakePods,
    );
  assert.is(outcomeOf('Always', 'ReplicaSet'), 'moves');
  assert.is(outcomeOf('Always', 'StatefulSet'), 'moves');
  assert.is(outcomeOf('Always', 'ReplicaSet', false), 'returns', 'a cluster of one node');
  assert.is(outcomeOf('Always', 'DaemonSet'), 'returns');
  assert.is(outcomeOf('Always', undefined), 'returns');
  assert.is(outcomeOf('OnFailure', undefined), 'returns');
  assert.is(outcomeOf('Never', 'Job'), 'fails');
});

test('hooks and signals come first, critical pods end last, and who ignores the signal ends within the bound', async () => {
  const lab = await AgentLab.open({ switchOffGrace: { totalMs: 4_000, criticalMs: 2_000 } });
  const reportDir = mkdtempSync(join(tmpdir(), 'kontiki-report-'));
  try {
    const reportingSpec = (name: string): Pick<PodSpec, 'containers' | 'volumes'> & { containers: [Container] } => ({
      containers: [
        {
          ...{ name: 'main', image },
          command: ['sh', '-c', `trap 'echo ${name} ends >> /report/all; exit 0' TERM; echo set; sleep 1000 & wait`],
          lifecycle: { preStop: { exec: { command: ['sh', '-c', `echo ${name} is warned >> /report/all`] } } },
          volumeMounts: [{ name: 'report', mountPath: '/report' }],
        },
      ],
      volumes: [{ name: 'report', hostPath: { path: reportDir } }],
    });
    const deaf = { name: 'main', image, command: ['sh', '-c', "trap '' TERM; echo set; sleep 1000 & wait; wait"] };
    await lab.create(nodes, {
      metadata: { name: 'other' },
      status: { conditions: [{ type: 'Ready', status: 'True' }] },
    });
    await lab.createPod('critical', { ...reportingSpec('critical'), priorityClassName: 'system-node-critical' });
    await lab.createPod('ordinary', { ...reportingSpec('ordinary'), restartPolicy: 'OnFailure' });
    await lab.createPod('deaf', { containers: [deaf], terminationGracePeriodSeconds: 1_000_000 });
    await lab.createPod('once', { containers: [{ ...deaf, command: ['sleep', '1000'] }], restartPolicy: 'Never' });
    await lab.createPod(
      'replica',
      { containers: [{ ...deaf, command: ['sleep', '1000'] }] },
      { ownerReferences: ownedBy('ReplicaSet') },
    );
    for (const name of ['critical', 'ordinary', 'deaf']) await lab.trapped(name);
    for (const name of ['once', 'replica']) await lab.running(name);

    await lab.endPods();
    const lines = readFileSync(join(reportDir, 'all'), 'utf8').trim().split('\n');
    assert.equal(lines, ['ordinary is warned', 'ordinary ends', 'critical is warned', 'critical ends']);
    const node = await lab.api.get(nodes, lab.options.nodeName);
    assert.is(node.status?.conditions?.find(({ type }) => type === 'Ready')?.message, 'node is shutting down');
    const names = (await lab.api.list(pods)).items.map(({ metadata }) => metadata.name);
    assert.equal(names.sort(), ['critical', 'deaf', 'once', 'ordinary'], 'the replica is gone');
    await lab.podUntil('once', 'has failed', ({ phase, reason }) => phase === 'Failed' && reason === 'Terminated');
    await lab.podUntil(
      'deaf',
      'was killed',
      ({ containerStatuses }) => containerStatuses?.[0]?.state?.terminated?.exitCode === 137,
    );
    await lab.createPod('late', reportingSpec('late'));
    await lab.podUntil(
      'late',
      'waits',
      ({ containerStatuses }) => containerStatuses?.[0]?.state?.waiting?.reason === 'NodeShutdown',
    );

    // Simulates the next boot.
    await lab.stopAgent();
    await lab.startAgent();
    for (const name of ['critical', 'ordinary', 'deaf', 'late']) await lab.running(name);
    const again = await lab.api.get(pods, 'ordinary', { namespace: 'default' });
    assert.is(again.status?.containerStatuses?.[0]?.restartCount, 1, 'although it had ended with 0');
    await until('the Node is ready', async () => {
      const { status } = await lab.api.get(nodes, lab.options.nodeName);
      return status?.conditions?.some((condition) => condition.type === 'Ready' && condition.status === 'True');
    });
  } finally {
    await lab.close();
    rmSync(reportDir, { recursive: true });
  }
});

test.run();
