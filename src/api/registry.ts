/**
 * The registry: every verb on every kind, for HTTP and internal clients. It runs admission, defaults, validates and stores. Authorization
 * comes before it.
 */

import { TimeSlicer } from '../lib/async/time-slicer.ts';
import type { PatchType } from '../machinery/client/client.ts';
import type { KubeObject } from '../machinery/kinds/types.ts';
import { failure } from '../machinery/values/status.ts';
import { isReview, type ReviewContext, serveReview } from './access/reviews.ts';
import { admissionRequest } from './admission/request.ts';
import { AgentSummaries } from './computed/agent-summaries.ts';
import { computedObjects } from './computed/computed-objects.ts';
import type { ComputationContext } from './computed/types.ts';
import { isStorageVersion } from './objects/kind-table.ts';
import { fromStorage } from './objects/stored-objects.ts';
import { LabelIndexes } from './reads/label-indexes.ts';
import { Entry, getEntry, type ListRequest, type ListResponse, listEntries } from './reads/read.ts';
import { SharedWatches } from './reads/shared-watches.ts';
import { type PreparedWatch, prepareWatch, type WatchContext, type WatchRequest } from './reads/watch.ts';
import { SharedWrites } from './requests/shared-writes.ts';
import type { DeletionOptions, NamedTarget, Outcome, Target, WriteOptions } from './requests/types.ts';
import { subresourceOf } from './subresource-table.ts';
import { finalizeNamespace } from './subresources/namespace-finalize.ts';
import { bindPod } from './subresources/pod-binding.ts';
import { evictPod } from './subresources/pod-eviction.ts';
import { patchScale, readScale, updateScale } from './subresources/scale.ts';
import { requestToken } from './subresources/token-request.ts';
import type { Upstreams } from './upstream/upstream.ts';
import { createObject } from './writes/create.ts';
import { deleteCollection, deleteObject } from './writes/delete.ts';
import { patchObject } from './writes/patch.ts';
import { updateObject } from './writes/update.ts';
import type { WriteContext } from './writes/write-loop.ts';

/** The dependencies of all verbs. Each sees only its own part. */
export interface RegistryContext extends WriteContext, WatchContext, ReviewContext, ComputationContext {
  upstreams: Pick<Upstreams, 'request'>;
}

export class Registry {
  readonly context: RegistryContext;

  constructor(context: Omit<RegistryContext, 'shared' | 'turns' | 'server' | 'summaries' | 'labelIndexes' | 'alikeWatches'>) {
    const { store, clock, random, upstreams } = context;
    const summaries = new AgentSummaries(upstreams, clock);
    this.context = {
      ...context,
      summaries,
      labelIndexes: new LabelIndexes(store, clock),
      alikeWatches: new SharedWatches(store),
      shared: new SharedWrites(store),
      turns: new TimeSlicer(clock, { keepsUp: true }),
      server: random.int(2 ** 32),
    };
  }

  /** Reads an object or its scale. `entry` is set when the result is the stored object in the storage version. */
  async get(target: NamedTarget, resourceVersion?: string): Promise<{ readonly object: KubeObject; entry?: Entry }> {
    checkSubresource(target, 'get');
    const computed = computedObjects(target.resolved.kind);
    if (computed) return { object: await computed.get(this.context, target) };
    const entry = await getEntry(this.context, target, resourceVersion);
    if (target.subresource === 'scale') return { object: readScale(target, entry.object) };
    if (!isStorageVersion(target.resolved)) return { object: fromStorage(target.resolved, entry.object) };
    return {
      get object() {
        return entry.object;
      },
      entry,
    };
  }

  async list(target: Target, request: ListRequest): Promise<ListResponse> {
    const computed = computedObjects(target.resolved.kind);
    if (!computed) return listEntries(this.context, target, request);
    const objects = await computed.list(this.context, target, request);
    return { entries: objects.map(Entry.made), revision: this.context.store.revision };
  }

  watch(target: Target, request: WatchRequest): Promise<PreparedWatch> {
    return prepareWatch(this.context, target, request);
  }

  async create(target: Target, body: unknown, options: WriteOptions): Promise<Outcome> {
    if (isReview(target)) return serveReview(this.context, target, body, options);
    return createObject(this.context, target, body, options);
  }

  /** POST to a subresource of an object. */
  async createSubresource(target: NamedTarget, body: unknown, options: WriteOptions): Promise<Outcome> {
    checkSubresource(target, 'create');
    if (target.subresource === 'token') return requestToken(this.context, target, body, options.dryRun);
    return target.subresource === 'binding'
      ? bindPod(this.context, target, body, options)
      : evictPod(this.context, target, body, options);
  }

  async update(target: NamedTarget, body: unknown, options: WriteOptions): Promise<Outcome> {
    checkSubresource(target, 'update');
    if (target.subresource === 'scale') return updateScale(this.context, target, body, options);
    if (target.subresource === 'finalize') return finalizeNamespace(this.context, target, body, options);
    return updateObject(this.context, target, body, options);
  }

  async patch(target: NamedTarget, patch: { type: PatchType; body: unknown }, options: WriteOptions): Promise<Outcome> {
    checkSubresource(target, 'patch');
    if (target.subresource === 'scale') return patchScale(this.context, target, patch, options);
    return patchObject(this.context, target, patch, options);
  }

  async delete(target: NamedTarget, options: DeletionOptions): Promise<Outcome> {
    checkSubresource(target, 'delete');
    return deleteObject(this.context, target, options);
  }

  /** Runs admission for a connection to an object's subresource, such as exec. StatusError when it is refused. */
  connect(target: NamedTarget, object: KubeObject): Promise<void> {
    const request = admissionRequest({ operation: 'CONNECT', target, object, options: {} });
    return this.context.admission.admit(request, this.context);
  }

  deleteCollection(
    target: Target,
    request: ListRequest,
    options: DeletionOptions,
  ): Promise<{ resourceVersion: string; items: KubeObject[] }> {
    return deleteCollection(this.context, target, request, options);
  }
}

/** StatusError 404 when the kind does not have the subresource, 405 when the subresource does not support the verb. */
function checkSubresource({ subresource, resolved }: NamedTarget, verb: string): void {
  if (!subresource) return;
  const found = subresourceOf(resolved.kind, subresource);
  if (!found) throw unknownResource();
  if (found.connects || !found.verbs.includes(verb)) throw methodNotAllowed();
}

export function unknownResource() {
  return failure(404, 'NotFound', 'the server could not find the requested resource', {});
}

export function methodNotAllowed() {
  return failure(405, 'MethodNotAllowed', 'the server does not allow this method on the requested resource', {});
}
