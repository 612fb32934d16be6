/** Applies manifests to a copy of the cluster behind the full API (src/api/what-if-sandbox.ts), and collects the responses. */
import type { Clock } from '../lib/time/clock.ts';
import type { Client } from '../machinery/client/client.ts';
import type { CustomResourceDefinition } from '../machinery/custom/definition.ts';
import { planStatus } from '../machinery/custom/definition-status.ts';
import type { KubeObject } from '../machinery/kinds/types.ts';
import { resourceOf } from '../machinery/manifests/order.ts';
import type { Manifest } from '../machinery/manifests/reading.ts';
import { lastAppliedAnnotation } from '../machinery/patches/apply/last-applied.ts';
import type { KindDefinition } from '../machinery/resources/kind.ts';
import * as r from '../machinery/resources/resources.ts';
import { sameJson } from '../machinery/values/same-json.ts';
import { ifFound, isReason, StatusError } from '../machinery/values/status.ts';
import { withoutPeriod } from '../machinery/values/words.ts';

/** A fully writable copy of the cluster. */
export interface Copy {
  /** Has the caller's permissions. */
  readonly caller: Client;
  readonly system: Client;
  kinds(): readonly KindDefinition[];
  close(): void;
}

/** The result of applying an object. */
export interface AppliedObject {
  /** Such as `Deployment shop/web`. */
  object: string;
  change: 'created' | 'changed' | 'unchanged' | 'refused';
  /** Why it is refused. */
  why?: string;
  file: string;
  line: number;
}

export interface TriedManifest extends AppliedObject {
  resource?: r.Resource;
  before?: KubeObject | undefined;
  after?: KubeObject;
}

export interface Trial {
  copy: Copy;
  /** The namespace for objects that name none. */
  namespace: string;
  /** `kubectl`: as `kubectl apply` does it. */
  fieldManager: string;
  /** Whether to recreate a Job that cannot be updated. */
  replacesJobs?: boolean;
  /** Whether a new object's unknown fields are dropped instead of refused. */
  isLenient?: boolean;
  clock: Clock;
  signal: AbortSignal;
}

export async function tryManifest({ object, file, line, lineOf }: Manifest, trial: Trial): Promise<TriedManifest> {
  const { copy, fieldManager, signal } = trial;
  const { caller, system, kinds } = copy;
  const resource = resourceOf(kinds(), object);
  const { name } = object.metadata;
  const namespace = resource?.namespaced === false ? undefined : object.metadata.namespace || trial.namespace;
  const shown = {
    object: `${object.kind} ${namespace ? `${namespace}/` : ''}${name ?? object.metadata.generateName}`,
    file,
    line,
  };
  if (!resource)
    return { ...shown, change: 'refused', why: `the cluster does not serve kind ${object.kind} in ${object.apiVersion}` };
  const requestOptions = { ...(namespace && { namespace }), signal };
  try {
    const before = name ? await ifFound(caller.get(resource, name, requestOptions)) : undefined;
    if (!before) {
      const after = await caller.create(resource, object as never, { ...requestOptions, strict: !trial.isLenient });
      await settle(resource, after, trial);
      return { ...shown, resource, after, change: 'created' };
    }
    const managedFields = (before.metadata.managedFields ?? []).map(asApplied);
    if (fieldManager === 'kubectl' && !sameJson(managedFields, before.metadata.managedFields)) {
      await system.patch(resource, name, 'merge', { metadata: { managedFields } }, requestOptions);
    }
    const apply = () =>
      caller.patch(resource, name, 'apply', object, { ...requestOptions, fieldManager, force: true, strict: true });
    const after = await (trial.replacesJobs ? orRecreate(caller, { resource, name, of: requestOptions }, apply) : apply());
    return { ...shown, resource, before, after, change: sameJson(content(before), content(after)) ? 'unchanged' : 'changed' };
  } catch (error) {
    if (!(error instanceof StatusError)) throw error;
    const field = error.status.details?.causes?.find((cause) => cause.field)?.field;
    const at = (field !== undefined && lineOf?.(field)) || line;
    return { ...shown, line: at, resource, change: 'refused', why: withoutPeriod(error.message) };
  }
}

interface ApplyTarget {
  resource: r.Resource;
  name: string;
  of: { namespace?: string; signal: AbortSignal };
}

/** A Job's pod template is immutable, so the Job is recreated. `deleting` runs the deletion of the old one. */
export async function orRecreate<T>(
  client: Client,
  { resource, name, of }: ApplyTarget,
  write: () => Promise<T>,
  deleting = (remove: () => Promise<unknown>) => remove(),
): Promise<T> {
  try {
    return await write();
  } catch (error) {
    if (resource.group !== r.jobs.group || resource.kind !== 'Job' || !isReason(error, 'Invalid')) throw error;
    await deleting(() => client.delete(resource, name, { ...of, propagationPolicy: 'Background' }));
    return write();
  }
}

/** Performs the immediate controller actions that later objects depend on. */
async function settle(resource: r.Resource, object: KubeObject, { copy: { system }, clock, signal }: Trial): Promise<void> {
  const { name } = object.metadata;
  if (resource.kind === 'Namespace') {
    await system.create(r.serviceAccounts, { metadata: { name: 'default' } }, { namespace: name, signal });
  }
  if (resource.kind !== 'CustomResourceDefinition') return;
  const status = planStatus(object as CustomResourceDefinition, { resources: new Set(), kinds: new Set() }, clock.wallMs());
  await system.patch(r.customResourceDefinitions, name, 'merge', { status }, { subresource: 'status', signal });
}

/** Treats fields from client-side apply as server-side applied by kubectl, so that omitted fields are removed. */
function asApplied(entry: unknown): unknown {
  const { manager, operation, subresource } = entry as { manager?: string; operation?: string; subresource?: string };
  const isOfClient = manager === 'kubectl-client-side-apply' && operation === 'Update' && !subresource;
  return isOfClient ? { ...(entry as object), manager: 'kubectl', operation: 'Apply' } : entry;
}

function content({ metadata, ...rest }: KubeObject): unknown {
  const { managedFields: _, resourceVersion: _version, generation: _generation, annotations = {}, ...others } = metadata;
  const { [lastAppliedAnnotation]: _applied, ...own } = annotations;
  return { ...rest, metadata: { ...others, annotations: own } };
}
