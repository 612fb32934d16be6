/** The objects that a search for problems covers, and what it had to leave out. */

import { errorMessage } from '../lib/errors.ts';
import { keyOf } from '../machinery/client/informer.ts';
import type { UnknownCheck } from '../machinery/diagnosis/problems.ts';
import type { KubeObject } from '../machinery/kinds/types.ts';
import type * as r from '../machinery/resources/resources.ts';
import { StatusError } from '../machinery/values/status.ts';
import { traefikGroups } from '../routing/traefik/types.ts';
import type { Sources } from './sources.ts';

/** Further objects that could not be checked are not named. */
const leftOutMax = 10;

/** The API could not respond, which is no fault of an object. */
export const isApiFailure = (error: unknown): boolean => error instanceof StatusError && error.code >= 429;

export class SearchScope {
  readonly unread = new Set<string>();
  readonly unknown: UnknownCheck[] = [];
  readonly namespace: string | undefined;
  readonly isAdmin: boolean;
  readonly #sources: Sources;
  readonly #allowed = new Map<r.Resource, Promise<boolean>>();
  readonly #leftOut = new Set<string>();

  /** Without `namespace`, it covers all. */
  constructor(sources: Sources, namespace: string | undefined, isAdmin = false) {
    this.#sources = sources;
    this.namespace = namespace;
    this.isAdmin = isAdmin;
  }

  covers({ namespace }: { namespace?: string | undefined }): boolean {
    return !this.namespace || !namespace || namespace === this.namespace;
  }

  /** Records a check that has thrown. */
  fail(check: string, error: unknown): void {
    // An error may name objects that the caller may not read.
    this.unknown.push({ check, reason: this.isAdmin ? errorMessage(error) : 'an administrator can see the error' });
  }

  /** Records an object on which a check has thrown. The caller must be allowed to list it. */
  leaveOut(resource: r.Resource, object: Pick<KubeObject, 'metadata'>, error: unknown): void {
    const check = `${resource.kind} ${keyOf(object)}`;
    if (this.#leftOut.has(check) || this.#leftOut.size >= leftOutMax) return;
    this.#leftOut.add(check);
    this.fail(check, error);
  }

  /** Like `flatMap`, but an object on which `check` throws costs only its own results. */
  async each<T extends KubeObject, R>(
    resource: r.Resource<T>,
    objects: readonly T[],
    check: (object: T) => R[] | Promise<R[]>,
  ): Promise<R[]> {
    const results = objects.map(async (object) => {
      try {
        return await check(object);
      } catch (error) {
        if (isApiFailure(error)) throw error;
        this.leaveOut(resource, object, error);
        return [];
      }
    });
    return (await Promise.all(results)).flat();
  }

  async mayList(resource: r.Resource): Promise<boolean> {
    if (this.isAdmin) return true;

    const allowed =
      this.#allowed.get(resource) ?? this.#sources.mayList(resource, resource.namespaced ? this.namespace : undefined);
    this.#allowed.set(resource, allowed);
    if (!(await allowed)) this.unread.add(resource.resource);
    return allowed;
  }

  async list<T extends KubeObject>(resource: r.Resource<T>): Promise<T[]> {
    const options = resource.namespaced && this.namespace ? { namespace: this.namespace } : {};
    // The role `edit` lacks Traefik's former group. Its resources have the names of the current ones.
    const isFormer = resource.group === traefikGroups[1];
    if (!isFormer && (await this.#sources.isForbidden(resource, options))) this.unread.add(resource.resource);
    return (await this.#sources.list(resource, options)) ?? [];
  }
}

export const unreadText = (unread: readonly string[]): string =>
  `not checked, since you have no permission to list them: ${unread.join(', ')}`;
