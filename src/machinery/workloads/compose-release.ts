/** What `kontiki compose` and the compose-rollback controller share about releases (docs/adr/0097-compose-releases.md). Pure. */
import { createHash } from 'node:crypto';
import type { Actor } from '../client/client.ts';
import type { DaemonSet, Job } from '../kinds/kind-types.ts';
import type { Deployment, KubeObject, Pod, PodTemplateSpec } from '../kinds/types.ts';
import { jsonIn } from '../objects/annotation-json.ts';
import { composeServiceLabel } from '../pods/anonymous-volumes.ts';
import { systemPath } from '../pods/bind-mounts.ts';
import { awaitedBy } from '../pods/start-after.ts';
import { sortedJson } from '../values/same-json.ts';

export const fieldManager = 'kontiki-compose';
/** The label of a release's record, which is a Secret. Its value is the project. */
export const releaseLabel = 'kontiki.io/compose-release';
export const stateAnnotation = 'kontiki.io/compose-release-state';
/** The command that works on the release. Empty: none. */
export const holderAnnotation = 'kontiki.io/compose-release-holder';
/** A `Fallback` as JSON, on the workloads that an unfinished release has written. */
export const fallbackAnnotation = 'kontiki.io/compose-fallback';
/** An `Actor` as JSON: who has written a record, a fallback or a standby. Only admission sets it. */
export const authorAnnotation = 'kontiki.io/compose-author';
/** On each workload. Without it, 1.3.0 has Podman and Buildah prefer their own files to Docker's. */
export const dockerBuildAnnotation = 'kontiki.io/compose-docker-build';
/** On a stopped workload, with the replicas that it had. Also a node label that no node has, which stops a DaemonSet. */
export const stoppedKey = 'kontiki.io/compose-stopped';

/** A release whose record has not changed for this long counts as interrupted. */
export const releaseLeaseMs = 20_000;

export type ReleaseState = 'pending' | 'succeeded' | 'failed' | 'interrupted';

/**
 * All changes of a record's state. A record is created as `pending`, which locks the project, and is deleted if its release changes
 * nothing. While it is `interrupted`, the cluster rolls the workloads back.
 */
export const transitions = {
  /** The command has checked its change, and saves the state to return to. */
  begin: { from: ['pending'], to: 'pending' },
  succeed: { from: ['pending'], to: 'succeeded' },
  /** The command has rolled back all that it may. */
  fail: { from: ['pending'], to: 'failed' },
  /** The controller has seen no renewal, or the command's rollback must wait for a migration or for the API. */
  interrupt: { from: ['pending'], to: 'interrupted' },
  /** The next command takes over, to complete the rollback. */
  resume: { from: ['pending', 'interrupted'], to: 'pending' },
} as const satisfies Record<string, { from: ReleaseState[]; to: ReleaseState }>;

/** Undefined if the object was stored without an author. */
export function authorOf(object: KubeObject): Actor | undefined {
  const author = jsonIn(object, authorAnnotation) as Partial<Actor> | undefined;
  return typeof author?.name === 'string' && Array.isArray(author.groups) ? (author as Actor) : undefined;
}

export interface Fallback {
  /** The name and UID of the release's record. */
  record: string;
  uid: string;
  /** The `templateDigest` of the revision to return to. A workload that the release has added has none. */
  template?: string | undefined;
  /** For a Job, 0 means that a workload of another kind takes its place again. */
  replicas?: number | undefined;
  /** By container: the digest that it ran, if its tag has moved since. */
  digests: Record<string, string>;
  /** The services whose completion others wait for. */
  migrations: string[];
}

/** A revision's template as its workload had it. */
export function plainTemplate({ metadata, spec }: PodTemplateSpec): PodTemplateSpec {
  const { 'pod-template-hash': _, ...labels } = metadata?.labels ?? {};
  return { metadata: { labels, annotations: metadata?.annotations ?? {} }, spec: spec! };
}

export function templateDigest(template: PodTemplateSpec): string {
  const text = JSON.stringify(sortedJson(plainTemplate(template)));
  return createHash('sha256').update(text).digest('hex').slice(0, 32);
}

/** The pods of these services that are in their first attempt. One that keeps failing is not worth waiting for. */
export function runningPodsOf(services: readonly string[], pods: readonly Pod[]): Pod[] {
  return pods.filter(
    ({ metadata, status }) =>
      !metadata.deletionTimestamp &&
      services.includes(metadata.labels?.[composeServiceLabel] ?? '') &&
      status?.containerStatuses?.some(({ state, restartCount }) => state?.running && restartCount === 0),
  );
}

/** The PVCs and directories that a pod, or one of its containers, can write to. */
export function writtenVolumesOf(spec: PodTemplateSpec['spec'], container?: string): string[] {
  const mounts = spec?.containers
    .filter(({ name }) => container === undefined || name === container)
    .flatMap((one) => one.volumeMounts ?? []);
  return (spec?.volumes ?? [])
    .filter(({ name }) => mounts?.some((mount) => mount.name === name && !mount.readOnly))
    .flatMap(({ persistentVolumeClaim, hostPath, nfs }) => {
      if (hostPath) return systemPath.test(hostPath.path) ? [] : hostPath.path;
      return persistentVolumeClaim?.claimName ?? (nfs ? `${nfs.server}:${nfs.path}` : []);
    });
}

export const runsOnVolume = ({ metadata, spec, status }: Pod): boolean =>
  !metadata.deletionTimestamp &&
  status?.containerStatuses?.some(({ name, state }) => state?.running && writtenVolumesOf(spec, name).length > 0) === true;

/**
 * The services that no automatic rollback changes. A new version that runs on its volume may be converting its data. It needs its
 * dependencies for that, and no earlier version may start on the same volume.
 */
export function keptServices(newPods: readonly Pod[], workloads: readonly KubeObject[]): string[] {
  const serviceOf = ({ metadata }: KubeObject) => metadata.labels?.[composeServiceLabel] ?? '';
  const running = newPods.filter(runsOnVolume);
  const volumes = running.flatMap(({ spec }) => writtenVolumesOf(spec));
  const needed = running.flatMap(awaitedBy).filter(({ state }) => state !== 'completed');

  const related = workloads.filter((workload) => {
    const sharesVolume = writtenVolumesOf((workload as Deployment).spec?.template.spec).some((one) => volumes.includes(one));
    return sharesVolume || needed.some(({ name }) => name === workload.metadata.name);
  });
  return [...new Set([...running, ...related].map(serviceOf))];
}

/** Whether a release has created the pod. */
export const isSince = (record: KubeObject, { metadata }: Pod): boolean =>
  metadata.creationTimestamp! >= record.metadata.creationTimestamp!;

/** Whether it is healthy and a running migration depends on it. Replacing its pods would cut the migration off. */
export function servesMigration(workload: KubeObject, migrations: readonly string[], pods: readonly Pod[]): boolean {
  const ready =
    (workload as Deployment).status?.readyReplicas ??
    (workload as DaemonSet).status?.numberReady ??
    (workload as Job).status?.ready ??
    0;
  const needed = runningPodsOf(migrations, pods).flatMap(awaitedBy);
  return ready > 0 && needed.some(({ name }) => name === workload.metadata.name);
}
