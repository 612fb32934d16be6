/** The pod of a StatefulSet on a machine whose daemon and agent are frozen or killed while containers run on: it never lives twice. */
import { readdirSync, readFileSync } from 'node:fs';
import * as assert from 'uvu/assert';
import { delay, systemClock } from '../../../src/lib/clock.ts';
import { pods } from '../../../src/machinery/resources.ts';
import type { Lab } from '../../support/lab.ts';

/** Nobody else sleeps so long, nor another run of these tests beside this one. So this is how its processes are known. */
const life = ['sleep', String(71_000_000 + process.pid)];
const pollMs = 100;

/** Makes it anew until it runs on this machine, which may have come back only now. It goes elsewhere while the machine is away. */
export async function placeSolePod(lab: Lab, node: string): Promise<void> {
  await lab.eventually(`the pod on ${node}`, async () => {
    await makeSolePod(lab, node);
    await lab.ok(['rollout', 'status', 'statefulset/single', '--timeout=180s']);
    const pod = await lab.ask((client) => client.get(pods, 'single-0', { namespace: 'default' }));
    return pod.spec?.nodeName === node || undefined;
  });
}

async function makeSolePod(lab: Lab, node: string): Promise<void> {
  const labels = { app: 'single' };
  const containers = [{ name: 'life', image: 'busybox:1', command: life }];
  // Nothing but the fencing makes the others wait: the pod is to leave a silent machine at once, and without a grace period.
  const tolerations = [
    { key: 'node.kubernetes.io/unreachable', operator: 'Exists', effect: 'NoExecute', tolerationSeconds: 0 },
    // Of a machine that was away twice, which these tests do.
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

/** Resolves when it has another life than now. Throws when there are two at any time until then. */
export async function solePodMoves(): Promise<void> {
  const before = lives();
  assert.is(before.length, 1);
  const timeout = AbortSignal.timeout(240_000);
  for (let seen = before; seen.every((pid) => before.includes(pid)); ) {
    timeout.throwIfAborted();
    await delay(systemClock, pollMs);
    seen = lives();
    assert.ok(seen.length <= 1, `it lives ${seen.length} times`);
  }
}

/** The processes that are it. */
function lives(): number[] {
  const isLife = (pid: number) => {
    try {
      return readFileSync(`/proc/${pid}/cmdline`, 'utf8').endsWith(`${life.join('\0')}\0`);
    } catch {
      return false; // it has ended meanwhile
    }
  };
  const found = readdirSync('/proc')
    .map(Number)
    .filter((pid) => pid > 0 && isLife(pid));
  // To look at all processes takes a while: the first may have ended before the next one began.
  return found.filter(isLife);
}
