/**
 * In-process access to the registry, without HTTP but with the same authorization, admission and validation. Results are in the
 * registry's form, which the Clients convert.
 */

import type {
  Actor,
  WriteOptions as ClientWriteOptions,
  DeleteOptions,
  GetOptions,
  ListOptions,
  PatchType,
  WatchOptions,
} from '../../machinery/client/client.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { parseFieldSelector } from '../../machinery/objects/selectors.ts';
import type { Resource } from '../../machinery/resources/resources.ts';
import type { ResolvedKind } from '../objects/kind-table.ts';
import type { Entry } from '../reads/read.ts';
import type { PreparedWatch } from '../reads/watch.ts';
import { methodNotAllowed, type Registry, unknownResource } from '../registry.ts';
import {
  type Authorizer,
  authorizingNamespace,
  onlyName,
  type ResourceAttributes,
  requireAccess,
} from '../requests/authorization.ts';
import type { NamedTarget, Outcome, Target, WriteOptions } from '../requests/types.ts';
import type { User } from '../requests/user.ts';

/** The field manager of writes that do not name one. */
const ownManager = 'kontiki';

export type CreateOptions = ClientWriteOptions & { name?: string };

type TargetOptions = Pick<ClientWriteOptions, 'namespace' | 'signal' | 'as'>;

export interface InternalRequestsOptions {
  /** The client name recorded in the history. Default: Kontiki's own. */
  program?: string | undefined;
  /** Do not yield between requests, for a thread with no other work. Their writes then need fewer log entries. */
  atOnce?: boolean;
}

export class InternalRequests {
  readonly registry: Registry;
  readonly #authorizer: Authorizer;
  readonly #user: User;
  readonly #program: string | undefined;
  readonly #atOnce: boolean;

  constructor(registry: Registry, authorizer: Authorizer, user: User, { program, atOnce = false }: InternalRequestsOptions = {}) {
    this.registry = registry;
    this.#authorizer = authorizer;
    this.#user = user;
    this.#program = program;
    this.#atOnce = atOnce;
  }

  async get(resource: Resource, name: string, options: GetOptions): Promise<{ readonly object: KubeObject; entry?: Entry }> {
    return this.registry.get(await this.#named(resource, 'get', name, options), options.resourceVersion);
  }

  async list(
    resource: Resource,
    options: ListOptions,
  ): Promise<{ resolved: ResolvedKind; entries: readonly Entry[]; revision: number }> {
    const target = await this.#collection(resource, 'list', options);
    const { labelSelector, fieldSelector, resourceVersion } = options;
    const { entries, revision } = await this.registry.list(target, { labelSelector, fieldSelector, resourceVersion });
    return { resolved: target.resolved, entries, revision };
  }

  async watch(resource: Resource, options: WatchOptions): Promise<{ resolved: ResolvedKind; prepared: PreparedWatch }> {
    const target = await this.#collection(resource, 'watch', options);
    return { resolved: target.resolved, prepared: await this.registry.watch(target, options) };
  }

  /** May change `body`, like the other writes. */
  async create(resource: Resource, body: unknown, options: CreateOptions): Promise<Outcome> {
    if (options.subresource) {
      const name = options.name ?? (body as Partial<KubeObject>).metadata?.name ?? '';
      const target = await this.#named(resource, 'create', name, options);
      return this.registry.createSubresource(target, body, writeOptions(options));
    }
    const target = await this.#collection(resource, 'create', options);
    return this.registry.create(target, body, writeOptions(options));
  }

  async update(resource: Resource, body: KubeObject, options: ClientWriteOptions): Promise<Outcome> {
    const { name, namespace } = body.metadata;
    const target = await this.#named(resource, 'update', name, { ...options, namespace: options.namespace ?? namespace });
    return this.registry.update(target, body, writeOptions(options));
  }

  async patch(
    resource: Resource,
    name: string,
    patch: { type: PatchType; body: unknown },
    options: ClientWriteOptions,
  ): Promise<Outcome> {
    const target = await this.#named(resource, 'patch', name, options);
    return this.registry.patch(target, patch, writeOptions(options));
  }

  async delete(resource: Resource, name: string, options: DeleteOptions): Promise<void> {
    const { namespace, signal, as, ...deletion } = options;
    const target = await this.#named(resource, 'delete', name, { namespace, signal, as });
    await this.registry.delete(target, deletion);
  }

  async #collection(resource: Resource, verb: string, options: TargetOptions & { fieldSelector?: string }): Promise<Target> {
    const target = await this.#target(resource, options);
    const fieldSelector = parseFieldSelector(options.fieldSelector ?? '');
    this.#authorize(target.user, resource, verb, target.namespace, { name: onlyName(fieldSelector), fieldSelector });
    if (verb === 'create' && target.resolved.kind.namespaced && !target.namespace) throw methodNotAllowed();
    return target;
  }

  async #named(
    resource: Resource,
    verb: string,
    name: string,
    options: TargetOptions & { subresource?: string },
  ): Promise<NamedTarget> {
    const { subresource } = options;
    const target = { ...(await this.#target(resource, options)), name, ...(subresource ? { subresource } : {}) };
    const namespace = authorizingNamespace({
      group: resource.group,
      resource: resource.resource,
      namespace: target.namespace,
      name,
    });
    this.#authorize(target.user, resource, verb, namespace, { name, subresource });
    if (target.resolved.kind.namespaced && !target.namespace) throw methodNotAllowed();
    return target;
  }

  async #target(resource: Resource, options: TargetOptions): Promise<Target> {
    const { namespace, signal, as } = options;
    if (as) this.#authorizeImpersonation(as);
    signal?.throwIfAborted();
    const { table, store, turns } = this.registry.context;
    // A controller may have dozens of concurrent requests, which would all resume at once when their writes are applied.
    if (!this.#atOnce) await turns.next();
    signal?.throwIfAborted();
    const find = () => table.findStored(resource.group, resource.version, resource.resource);
    let resolved = find();
    if (!resolved) {
      // The kind may have just been defined through another peer.
      await store.barrier(signal);
      resolved = find();
    }
    if (!resolved) throw unknownResource();
    const program = this.#program;
    return {
      resolved,
      user: as ?? this.#user,
      signal,
      ...(program && { program }),
      namespace: resolved.kind.namespaced ? namespace : undefined,
    };
  }

  #authorizeImpersonation({ name, groups }: Actor): void {
    const request = { user: this.#user, verb: 'impersonate', group: '' };
    requireAccess(this.#authorizer, { ...request, resource: 'users', name });
    for (const group of groups) requireAccess(this.#authorizer, { ...request, resource: 'groups', name: group });
  }

  #authorize(
    user: User,
    resource: Resource,
    verb: string,
    namespace: string | undefined,
    of: Pick<ResourceAttributes, 'name' | 'subresource' | 'fieldSelector'>,
  ): void {
    const attributes = { user, verb, group: resource.group, resource: resource.resource, namespace, ...of };
    requireAccess(this.#authorizer, attributes);
  }
}

export function wantsOutline({ outlineOnly = false, ownershipOnly = false }: ListOptions): boolean {
  return outlineOnly || ownershipOnly;
}

function writeOptions({ dryRun = false, fieldManager, force, strict }: ClientWriteOptions): WriteOptions {
  const fieldValidation = strict ? 'Strict' : 'Ignore';
  return { dryRun, fieldValidation, warnings: [], fieldManager, defaultManager: ownManager, force };
}
