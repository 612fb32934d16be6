/** The writes behind the dashboard's buttons, through the regular API. They reject with ServerFailure. */

import { podsLeft, podsToEvict } from '../../machinery/pods/drain-pods.ts';
import { counted } from '../../machinery/values/words.ts';
import { call, ServerFailure } from './call.ts';
import { type Kind, pathOf } from './kinds.ts';
import type { KubeObject } from './live.ts';
import { moveOf, moveStep, moveTarget, nodeOfVolume } from './local-volumes.ts';
import { withQuery } from './pages.ts';
import { rolloutOf } from './rollout.ts';

const merge = 'application/merge-patch+json';
/** The interval for polling progress, and for retrying an eviction that a budget blocks. */
const pollIntervalMs = 1_000;

type Report = (text: string) => void;

const pathTo = (kind: Kind, { metadata }: KubeObject) => pathOf(kind, metadata.namespace, metadata.name);
const patch = (kind: Kind, object: KubeObject, body: object, part = '') =>
  call<KubeObject>(`${pathTo(kind, object)}${part}`, { method: 'PATCH', type: merge, body });

export const scale = (kind: Kind, object: KubeObject, replicas: number) => patch(kind, object, { spec: { replicas } }, '/scale');
export const suspend = (kind: Kind, object: KubeObject, isSuspended: boolean) =>
  patch(kind, object, { spec: { suspend: isSuspended } });
export const cordon = (kind: Kind, object: KubeObject, unschedulable: boolean) =>
  patch(kind, object, { spec: { unschedulable: unschedulable || null } });

/** Deletes the object, and reports what blocks it until it is gone. */
export async function remove(kind: Kind, object: KubeObject, report: Report, signal: AbortSignal): Promise<string> {
  const path = pathTo(kind, object);
  const { uid } = object.metadata;
  await call(path, { method: 'DELETE', body: { propagationPolicy: 'Background', preconditions: { uid } } });
  for (;;) {
    const left = await ifThere(() => call<KubeObject>(path, { signal }), signal);
    if (!left || left.metadata.uid !== uid) return 'Deleted.';
    report(['Terminating.', ...reasonsToWait(left)].join(' '));
    await pause(signal);
  }
}

function reasonsToWait({ kind, metadata, status }: KubeObject): string[] {
  const { finalizers = [] } = metadata as { finalizers?: string[] };
  if (finalizers.includes('kubernetes.io/pvc-protection')) return ['Waiting until no pod uses it.'];
  if (finalizers.length > 0) return [`Waiting for finalizers: ${finalizers.join(', ')}.`];
  if (kind !== 'Namespace') return [];
  const conditions = (status?.conditions ?? []) as { status: string; message: string }[];
  return conditions.filter((condition) => condition.status === 'True').map(({ message }) => message);
}

/** Reports a workload's rollout progress until it completes. */
export async function rollOut(kind: Kind, object: KubeObject, report: Report, signal: AbortSignal): Promise<string> {
  for (;;) {
    const now = await ifThere(() => call<KubeObject>(pathTo(kind, object), { signal }), signal);
    if (!now) return 'It was deleted in the meantime.';
    const { isOver, text } = rolloutOf(kind.resource, now);
    if (isOver) return text;
    report(text);
    await pause(signal);
  }
}

/** Retries an idempotent request until a node responds. Undefined when the object does not exist. */
export async function ifThere<T>(request: () => Promise<T>, signal: AbortSignal): Promise<T | undefined> {
  for (;;) {
    try {
      return await request();
    } catch (error) {
      if (signal.aborted) throw error;
      if (error instanceof ServerFailure && error.code === 404) return undefined;
      if (error instanceof ServerFailure && error.code < 500 && error.code !== 429) throw error;
    }
    await pause(signal);
  }
}

export function pause(signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const stop = () => {
      clearTimeout(timer);
      reject(signal.reason);
    };
    const timer = setTimeout(() => {
      signal.removeEventListener('abort', stop);
      resolve();
    }, pollIntervalMs);
    signal.addEventListener('abort', stop, { once: true });
  });
}

export async function runNow(cronJob: KubeObject): Promise<string> {
  const { name, namespace = '', uid } = cronJob.metadata;
  const { metadata, spec } = (cronJob.spec?.jobTemplate ?? {}) as {
    metadata?: Pick<KubeObject['metadata'], 'labels' | 'annotations'>;
    spec?: object;
  };
  const owner = { apiVersion: 'batch/v1', kind: 'CronJob', name, uid, controller: true };
  const job = {
    apiVersion: 'batch/v1',
    kind: 'Job',
    metadata: {
      generateName: `${name.slice(0, 40)}-manual-`,
      labels: metadata?.labels,
      annotations: { ...metadata?.annotations, 'cronjob.kubernetes.io/instantiate': 'manual' },
      ownerReferences: [owner],
    },
    spec,
  };
  const made = await call<KubeObject>(`/apis/batch/v1/namespaces/${namespace}/jobs`, { method: 'POST', body: job });
  return `Job ${made.metadata.name} was created.`;
}

async function podsOn(node: KubeObject, signal: AbortSignal): Promise<KubeObject[]> {
  const path = withQuery('/api/v1/pods', { fieldSelector: `spec.nodeName=${node.metadata.name}` });
  return (await ifThere(() => call<{ items: KubeObject[] }>(path, { signal }), signal))?.items ?? [];
}

/** Drains as `kubectl drain --ignore-daemonsets --delete-emptydir-data --force` does, while the node is cordoned. */
export async function drain(kind: Kind, node: KubeObject, report: Report, signal: AbortSignal): Promise<string> {
  await cordon(kind, node, true);
  const atStart = await podsOn(node, signal);
  for (let all = atStart; ; all = await podsOn(node, signal)) {
    const now = await ifThere(() => call<KubeObject>(pathTo(kind, node), { signal }), signal);
    if (!now) return 'Stopped: the node was deleted.';
    if (now.spec?.unschedulable !== true) return 'Stopped: the node was uncordoned.';

    const pods = podsLeft(
      all,
      atStart.map(({ metadata }) => metadata.uid),
    );
    if (pods.length === 0) {
      const added = podsToEvict(all).length;
      return `Drained${added > 0 ? `, except for ${counted(added, 'new pod')}` : ''}. The node stays cordoned.`;
    }
    const staying = pods.filter(({ metadata }) => !metadata.deletionTimestamp);
    const refusals = await Promise.all(staying.map((pod) => evict(pod, signal)));
    report([`${counted(pods.length, 'pod')} left to evict.`, ...refusals].join(' ').trim());
    await pause(signal);
  }
}

/** Resolves with the reason why the eviction must wait; '' on success. */
async function evict({ metadata }: KubeObject, signal: AbortSignal): Promise<string> {
  const { name, namespace = '', uid } = metadata;
  const deleteOptions = { preconditions: { uid } };
  const body = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name, namespace }, deleteOptions };
  try {
    await call(`/api/v1/namespaces/${namespace}/pods/${name}/eviction`, { method: 'POST', body, signal });
    return '';
  } catch (error) {
    const code = error instanceof ServerFailure ? error.code : 503;
    // The pod is gone, or was replaced by one of the same name.
    if (code === 404 || code === 409) return '';
    // Its budget blocks the eviction, or no node responds.
    if (!signal.aborted && (code === 429 || code >= 500)) return `${name}: ${(error as Error).message}`;
    throw error;
  }
}

/** Migrates a PVC's volume, like `kontiki volume move`. The nodes continue if the page is closed. */
export async function moveVolume(volume: KubeObject, to: string, report: Report, signal: AbortSignal): Promise<string> {
  const path = `/api/v1/persistentvolumes/${volume.metadata.name}`;
  const annotations = { [moveTarget]: to === nodeOfVolume(volume) ? null : to, [moveStep]: null };
  await call(path, { method: 'PATCH', type: merge, body: { metadata: { annotations } } });
  for (;;) {
    const now = await ifThere(() => call<KubeObject>(path, { signal }), signal);
    if (!now) return 'The volume was deleted in the meantime.';
    if (nodeOfVolume(now) === to) return `The volume is on ${to}.`;
    const move = moveOf(now);
    if (!move) throw new Error(`the volume stays on ${nodeOfVolume(now)}; see the events of the PVC`);
    if (move.isCopying && (await isCordoned(to, signal))) {
      await cancelCopy(path, now);
      throw new Error(`the move was cancelled, since ${to} was cordoned`);
    }
    report(move.text);
    await pause(signal);
  }
}

async function isCordoned(node: string, signal: AbortSignal): Promise<boolean> {
  return (await ifThere(() => call<KubeObject>(`/api/v1/nodes/${node}`, { signal }), signal))?.spec?.unschedulable === true;
}

/** Fails with a conflict if the move has gone on meanwhile. */
function cancelCopy(path: string, { metadata: { resourceVersion } }: KubeObject): Promise<unknown> {
  const metadata = { resourceVersion, annotations: { [moveTarget]: null, [moveStep]: null } };
  return call(path, { method: 'PATCH', type: merge, body: { metadata } });
}
