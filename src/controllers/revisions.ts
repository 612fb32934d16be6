/**
 * Keeps earlier templates of StatefulSets and DaemonSets as ControllerRevisions, for `kubectl rollout history` and `undo`. A revision
 * contains a patch of its owner, in the form that kubectl expects.
 */

import { errorMessage } from '../lib/errors.ts';
import { jsonInteger } from '../machinery/bodies/exact-json.ts';
import type { Client, NewObject } from '../machinery/client/client.ts';
import type { EventRecorder } from '../machinery/client/events.ts';
import type { Informer } from '../machinery/client/informer.ts';
import { notCreated } from '../machinery/diagnosis/findings.ts';
import type { ControllerRevision } from '../machinery/kinds/kind-types.ts';
import type { KubeObject, LabelSelector, Pod, PodTemplateSpec } from '../machinery/kinds/types.ts';
import { lastAppliedAnnotation } from '../machinery/patches/apply/last-applied.ts';
import * as r from '../machinery/resources/resources.ts';
import { sameJson, sortedJson } from '../machinery/values/same-json.ts';
import { ifFound, isNamespaceTerminating, isReason } from '../machinery/values/status.ts';
import { templateHash } from './deployment/template.ts';
import { applyClaims, claimCandidates, controllerReference, planClaims } from './ownership.ts';
import { deleteObject } from './queue-controller.ts';

/** The label that names a pod's revision. */
export const revisionLabel = 'controller-revision-hash';
const hashLabel = 'controller.kubernetes.io/hash';
/** On a revision of which a pod has been available. */
export const provenAnnotation = 'kontiki.io/was-available';

export const revisionOfPod = ({ metadata }: Pod): string => metadata.labels?.[revisionLabel] ?? '';

export interface RevisedOwner extends KubeObject {
  spec?: { template: PodTemplateSpec; selector: LabelSelector; revisionHistoryLimit?: number };
  status?: { collisionCount?: number };
}

export interface History {
  /** The revisions in order of their numbers. */
  all: ControllerRevision[];
  /** The current template's revision. */
  current: ControllerRevision;
  collisionCount: number;
}

export interface HistoryOptions<Owner extends RevisedOwner> {
  client: Client;
  resource: r.Resource<Owner>;
  /** The revisions, with the index `controllerIndex`. */
  revisions: Informer<ControllerRevision>;
  recorder: EventRecorder;
  signal: AbortSignal;
}

export function templateOf({ data }: ControllerRevision): PodTemplateSpec | undefined {
  const { template } = (data as { spec?: { template?: PodTemplateSpec & { $patch?: string } } } | undefined)?.spec ?? {};
  if (!template) return undefined;
  const { $patch: _, ...rest } = template;
  return rest;
}

/** Finds or creates the current template's revision. An earlier template reuses its old revision with a new number. */
export async function keepHistory<Owner extends RevisedOwner>(owner: Owner, options: HistoryOptions<Owner>): Promise<History> {
  const { client, resource, revisions, recorder, signal } = options;
  const namespace = owner.metadata.namespace ?? '';
  const claims = planClaims(owner, owner.spec?.selector, claimCandidates(revisions, owner, owner.spec?.selector));
  const all = await applyClaims(claims, { client, owner, ownerResource: resource, resource: r.controllerRevisions, signal });
  all.sort((a, b) => Number(BigInt(a.revision) - BigInt(b.revision)) || (a.metadata.name < b.metadata.name ? -1 : 1));
  const collisionCount = owner.status?.collisionCount ?? 0;
  const isPresent = (revision: ControllerRevision) => sameJson(templateOf(revision), owner.spec?.template);
  const same = all.findLast(isPresent);
  const number = jsonInteger(BigInt(all.at(-1)?.revision ?? 0) + 1n);
  if (same && same === all.at(-1)) return { all, current: same, collisionCount };
  if (same) {
    const current = await client.update(r.controllerRevisions, { ...same, revision: number }, { signal });
    return { all: [...all.filter((each) => each !== same), current], current, collisionCount };
  }
  return create(collisionCount);

  async function create(collisions: number): Promise<History> {
    const next = revisionOf(owner, resource, number, collisions);
    try {
      const current = await client.create(r.controllerRevisions, next, { namespace, signal });
      return { all: [...all, current], current, collisionCount: collisions };
    } catch (error) {
      if (!isReason(error, 'AlreadyExists')) {
        const message = `Error creating ControllerRevision: ${errorMessage(error)}`;
        if (!signal.aborted && !isNamespaceTerminating(error)) {
          recorder.record(owner, 'Warning', 'FailedCreate', message, undefined, notCreated(error));
        }
        throw error;
      }
      const live = await client.get(r.controllerRevisions, next.metadata.name ?? '', { namespace, signal });
      // Our own revision; the cache was stale.
      const ours = live.metadata.ownerReferences?.some(({ uid }) => uid === owner.metadata.uid);
      if (ours && isPresent(live)) return { all: [...all, live], current: live, collisionCount: collisions };
      return create(collisions + 1);
    }
  }
}

/**
 * The revisions of which a pod is or has been available. They are marked, since no pod is available after a power failure.
 * `byLabel`: the revisions by their pods' `revisionLabel`.
 */
export async function proveRevisions<Owner extends RevisedOwner>(
  owner: Owner,
  byLabel: ReadonlyMap<string, ControllerRevision>,
  available: readonly Pod[],
  { client, recorder, signal }: HistoryOptions<Owner>,
): Promise<Set<string>> {
  const serving = new Set(available.map(revisionOfPod));
  const proven = new Set<string>();
  for (const [label, { metadata }] of byLabel) {
    const { name, namespace, uid, annotations } = metadata;
    const isMarked = annotations?.[provenAnnotation] !== undefined;
    if (isMarked || serving.has(label)) proven.add(label);
    if (isMarked || !serving.has(label)) continue;

    const patch = { metadata: { uid, annotations: { [provenAnnotation]: 'true' } } };
    await ifFound(client.patch(r.controllerRevisions, name, 'merge', patch, { namespace, signal })).catch((error: unknown) => {
      // A webhook that refuses the mark or is down must not stop the workload. The next run tries again.
      signal.throwIfAborted();
      recorder.record(owner, 'Warning', 'FailedUpdate', `Error updating ControllerRevision: ${errorMessage(error)}`);
    });
  }
  return proven;
}

function revisionOf<Owner extends RevisedOwner>(
  owner: Owner,
  resource: r.Resource<Owner>,
  revision: ControllerRevision['revision'],
  collisions: number,
): NewObject<ControllerRevision> {
  const template = owner.spec?.template ?? {};
  const hash = templateHash(template, collisions);
  const { [lastAppliedAnnotation]: _, ...annotations } = owner.metadata.annotations ?? {};
  return {
    metadata: {
      name: `${owner.metadata.name}-${hash}`,
      labels: { ...template.metadata?.labels, [hashLabel]: hash, [revisionLabel]: hash },
      // Includes the change-cause, which `kubectl rollout history` shows. The last applied configuration would only add size.
      annotations,
      ownerReferences: [controllerReference(owner, resource)],
    },
    revision,
    data: patchOf(template) as never,
  };
}

/**
 * Restores this template. The API serves it in the bytes that each kubectl expects (src/api/kinds/workloads/revision-data.ts).
 * It is stored in the form of kubectl 1.33.
 */
function patchOf(template: PodTemplateSpec): object {
  const metadata = { ...template.metadata, creationTimestamp: null };
  return { spec: { template: sortedJson({ ...template, metadata, $patch: 'replace' }) } };
}

/** Deletes the oldest revisions beyond the limit, but none that pods or the status still use. */
export async function trimHistory(
  { kind, spec }: RevisedOwner,
  all: readonly ControllerRevision[],
  isUsed: (revision: ControllerRevision) => boolean,
  { client, signal }: { client: Client; signal: AbortSignal },
): Promise<void> {
  const limit = spec?.revisionHistoryLimit ?? 10;
  if (limit < 0) return;

  const unused = all.filter((revision) => !isUsed(revision));
  // As in Kubernetes, a DaemonSet's limit also counts the old revisions that are in use.
  const counted = kind === 'DaemonSet' ? all.length - 1 : unused.length;
  for (const revision of unused.slice(0, Math.max(0, counted - limit))) {
    await ifFound(deleteObject(client, r.controllerRevisions, revision, { signal }));
  }
}
