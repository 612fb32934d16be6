/**
 * One workload under changing specs, leaders that die at any request, lagging watches and API outages. It must keep its limits at
 * all times, converge once the faults stop, and stay converged.
 */
import { isFinished } from '../../../../src/controllers/pod-state.ts';
import type { KubeObject, Pod, PodTemplateSpec } from '../../../../src/machinery/kinds/types.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { isReason, serviceUnavailable } from '../../../../src/machinery/values/status.ts';
import { Cluster } from '../cluster.ts';
import { Choices } from './choices.ts';
import { activeOf, brokenImage, type Limits, readyOf, workloads } from './workloads.ts';

const steps = 12;
/** Allows for the backoff after many failures. */
const timeoutMs = 2 * 3_600_000;

export async function runWorkload({ kind, seed }: { kind: string; seed: number }): Promise<string[]> {
  const choices = new Choices(seed);
  const workload = workloads[kind]!;
  const cluster = await new Cluster({ seed }).start();
  const { client, clock } = cluster;
  const problems = new Set<string>();
  const story: string[] = [];
  /** Pods are deleted by others than their controller. */
  const isDisturbed = choices.chance(0.5);
  cluster.brokenImages.add(brokenImage);
  if (kind === 'Job') cluster.exitCodeOf = (pod) => (isDisturbed && pod.metadata.name.charCodeAt(6) % 3 === 0 ? 1 : 0);

  const now = () => client.find(workload.resource, 'w', 'default') as KubeObject;
  /** A terminating pod may still be counted. */
  const isDone = (object: KubeObject) =>
    !cluster.pods().some(({ metadata }) => metadata.deletionTimestamp) && workload.isDone(object, cluster);
  let limits: Limits = { most: 0, leastReady: 0 };
  let readyWhenHeld: Pod[] | undefined;
  const checkInvariants = () => {
    const object = now();
    if (!object) return;
    const wanted = workload.limitsOf(object, cluster, readyWhenHeld ?? readyOf(cluster));
    const ready = readyOf(cluster).length;
    limits = isDone(object)
      ? wanted
      : { most: Math.max(limits.most, wanted.most), leastReady: Math.min(limits.leastReady, wanted.leastReady) };
    const there = activeOf(cluster).length;
    const report = (problem: string) => problems.add(`${problem} (after: ${story.join(', ')})`);
    if (there > limits.most) report(`${there} pods where ${limits.most} are the most`);
    if (!isDisturbed && ready < limits.leastReady) report(`${ready} ready pods where ${limits.leastReady} are the least`);
    const problem = workload.problem?.(object, cluster, isDisturbed);
    if (problem) report(problem);
  };

  let callsToDeath = Number.POSITIVE_INFINITY;
  let outageCalls = 0;
  client.intercept = ({ verb, resource }) => {
    checkInvariants();
    if (--callsToDeath === 0) cluster.changeLeader();
    if (outageCalls > 0 && resource !== 'nodes' && verb !== 'watch') {
      outageCalls -= 1;
      throw serviceUnavailable('away');
    }
  };
  /** Retries the user's request until the API accepts it. */
  const send = async (request: () => Promise<unknown>) => {
    for (;;) {
      try {
        return await request();
      } catch (error) {
        if (isReason(error, 'NotFound')) return undefined;
        if (!isReason(error, 'ServiceUnavailable') && !isReason(error, 'Conflict')) throw error;
      }
    }
  };
  const change = () =>
    send(() => {
      const next = structuredClone(now());
      workload.change(next, choices);
      story.push(
        `wanted ${JSON.stringify(next, ['spec', 'replicas', 'parallelism', 'suspend', 'template', 'containers', 'image'])}`,
      );
      return client.update(workload.resource, next);
    });
  const holdPods = () => {
    readyWhenHeld ??= readyOf(cluster);
    client.hold(r.pods);
  };
  const acts: [string, () => unknown][] = [
    ['', change],
    ['', change],
    ['the leader dies', () => (callsToDeath = 1 + choices.int(12))],
    ['the API is away', () => (outageCalls = 1 + choices.int(8))],
    ['pods are seen late', holdPods],
    ['the workload is seen late', () => client.hold(workload.resource)],
    ['ReplicaSets are seen late', () => client.hold(r.replicaSets)],
  ];
  const release = () => {
    readyWhenHeld = undefined;
    for (const resource of [r.pods, workload.resource, r.replicaSets]) client.release(resource);
  };
  const disturb = async () => {
    const pod = choices.pick(cluster.pods().filter((each) => !isFinished(each)));
    if (!pod) return;
    story.push(`${pod.metadata.name} is deleted`);
    await send(() => client.delete(r.pods, pod.metadata.name, { namespace: 'default' }));
  };

  try {
    for (const name of ['one', 'two', 'three', 'four']) await cluster.addNode(name);
    const first = workload.create(choices);
    story.push(JSON.stringify(first));
    await client.create(workload.resource, first, { namespace: 'default' });
    for (let step = 0; step < steps; step++) {
      await clock.advance(choices.pick([0, 50, 300, 1_000, 5_000]));
      if (choices.chance(0.4)) release();
      if (isDisturbed && choices.chance(0.2)) await disturb();
      const [what, act] = choices.pick(acts);
      if (what) story.push(what);
      await act();
    }
    release();
    outageCalls = 0;
    await send(() => client.update(workload.resource, repaired(now())));
    story.push('peace');
    const done = () => isDone(now());
    await clock.until(done, `${kind} as wanted after ${story.join(', ')}`, timeoutMs);
    const uids = () => activeOf(cluster).map(({ metadata }) => metadata.uid);
    const before = uids().join();
    await clock.advance(60_000);
    if (uids().join() !== before || !done()) problems.add(`it does not stay as wanted (after: ${story.join(', ')})`);
  } catch (error) {
    problems.add(String((error as Error).stack));
  } finally {
    client.intercept = undefined;
    await cluster.stop();
  }
  return [...problems];
}

interface Wanted {
  suspend?: boolean;
  template: PodTemplateSpec;
  updateStrategy?: { rollingUpdate?: { partition?: number } };
}

/** The object, changed so that it can run. */
function repaired(object: KubeObject): KubeObject {
  const next = structuredClone(object) as KubeObject & { spec: Wanted };
  delete next.spec.suspend;
  // Pods below the partition keep the previous template, which may be broken.
  if (next.spec.updateStrategy?.rollingUpdate?.partition) next.spec.updateStrategy.rollingUpdate.partition = 0;
  const [container] = next.spec.template.spec?.containers ?? [];
  if (container?.image === brokenImage) container.image = 'web:1';
  return next;
}
