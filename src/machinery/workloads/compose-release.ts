/** What `kontiki compose` and the compose-rollback controller share about releases (docs/adr/0097-compose-releases.md). Pure. */
import { createHash } from 'node:crypto';
import type { DaemonSet, Job } from '../kinds/kind-types.ts';
import type { Deployment, KubeObject, Pod, PodTemplateSpec } from '../kinds/types.ts';
import { composeServiceLabel } from '../pods/anonymous-volumes.ts';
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
/** On a stopped workload, with the replicas that it had. Also a node label that no node has, which stops a DaemonSet. */
export const stoppedKey = 'kontiki.io/compose-stopped';

/** A release whose record has not changed for this long counts as interrupted. */
export const releaseLeaseMs = 20_000;

/** `interrupted`: it has ended, and its rollback is not complete. */
export type ReleaseState = 'pending' | 'succeeded' | 'failed' | 'interrupted';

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
