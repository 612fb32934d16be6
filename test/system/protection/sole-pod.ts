/** A StatefulSet pod never runs twice, even if its node's daemon and agent are frozen or killed while containers keep running. */
import { readdirSync, readFileSync } from 'node:fs';
import * as assert from 'uvu/assert';
import { delay, systemClock } from '../../../src/lib/time/clock.ts';
import { pods } from '../../../src/machinery/resources/resources.ts';
import type { Lab } from '../../support/lab.ts';

/** The sleep duration identifies the pod's processes, also among concurrent test runs. */
const life = ['sleep', String(71_000_000 + process.pid)];
const pollMs = 100;

/** Recreates the pod until it runs on this node, which may only just have returned. It moves while the node is down. */
export async function scheduleSolePod(lab: Lab, node: string): Promise<void> {
  await lab.eventually(`the pod on ${node}`, async () => {
    await makeSolePod(lab, node);
    await lab.ok(['rollout', 'status', 'statefulset/single', '--timeout=180s']);
    const pod = await lab.request((client) => client.get(pods, 'single-0', { namespace: 'default' }));
    return pod.spec?.nodeName === node || undefined;
  });
}

async function makeSolePod(lab: Lab, node: string): Promise<void> {
  const labels = { app: 'single' };
  const containers = [{ name: 'life', image: 'busybox:1', command: life }];
  // Only fencing delays the replacement: the pod leaves an unresponsive node at once, without a grace period.
  const tolerations = [
    { key: 'node.kubernetes.io/unreachable', operator: 'Exists', effect: 'NoExecute', tolerationSeconds: 0 },
    // The taint of a node that was down twice, as in these tests.
    { key: 'kontiki.io/unsteady', operator: 'Exists' },
  ];
  const matchExpressions = [{ key: 'kubernetes.io/hostname', operator: 'In', values: [node] }];
  const preferred = [{ weight: 100, preference: { matchExpressions } }];
  const affinity = { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: preferred } };
  const metadata = { labels, annotations: { made: new Date().toISOString() } };
  const template = { metadata, spec: { terminationGracePeriodSeconds: 0, affinity, tolerations, containers } };
  const spec = { replicas: 1, serviceName: 'single', selector: { matchLabels: labels }, template };
  const set = { apiVersion: 'apps/v1', kind: 'StatefulSet', metadata: { name: 'single' }, spec };
  await lab.ok(['apply', '-f', '-'], { input: JSON.stringify(set) });
}

/** Resolves when a new instance runs. Throws if two ever run at once until then. */
export async function solePodMoves(): Promise<void> {
  const before = runningPids();
  assert.is(before.length, 1);
  const timeout = AbortSignal.timeout(240_000);
  for (let seen = before; seen.every((pid) => before.includes(pid));) {
    timeout.throwIfAborted();
    await delay(systemClock, pollMs);
    seen = runningPids();
    assert.ok(seen.length <= 1, `it lives ${seen.length} times`);
  }
}

/** The pod's processes. */
function runningPids(): number[] {
  const isLife = (pid: number) => {
    try {
      return readFileSync(`/proc/${pid}/cmdline`, 'utf8').endsWith(`${life.join('\0')}\0`);
    } catch {
      return false; // The process has exited.
    }
  };
  const found = readdirSync('/proc')
    .map(Number)
    .filter((pid) => pid > 0 && isLife(pid));
  // The scan takes a while: the first process may have exited before the next one started.
  return found.filter(isLife);
}
