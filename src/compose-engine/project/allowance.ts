/** What the user's role and the namespace's quotas allow. An object that only adds a protection must not fail a deployment. */

import type { KubeObject } from '../../machinery/kinds/types.ts';
import * as r from '../../machinery/resources/resources.ts';
import { quantityValue } from '../../machinery/values/quantity.ts';
import { isReason } from '../../machinery/values/status.ts';
import type { Api } from '../session.ts';
import { dryRun } from './project-objects.ts';

/** Undefined if a role, a quota or a policy forbids the request. */
export async function ifAllowed<T>(request: Promise<T>): Promise<T | undefined> {
  try {
    return await request;
  } catch (error) {
    if (!isReason(error, 'Forbidden')) throw error;
    return undefined;
  }
}

/** `checkAll` reports the other errors. */
export const isForbidden = (api: Api, object: KubeObject): Promise<boolean> =>
  dryRun(api, object, true).then(
    () => false,
    (error: unknown) => isReason(error, 'Forbidden'),
  );

/** How many more objects fit. Infinity also if the user may not read the quotas. */
export async function freeQuota({ client, namespace }: Api, { resource, group }: r.Resource): Promise<number> {
  const quotas = (await ifAllowed(client.list(r.resourceQuotas, { namespace })))?.items ?? [];
  const free = quotas.flatMap(({ spec, status }) =>
    Object.entries(spec?.hard ?? {})
      .filter(([key]) => key === resource || key === `count/${resource}${group && `.${group}`}`)
      .map(([key, limit]) => quantityValue(limit) - quantityValue(status?.used?.[key] ?? 0)),
  );
  return Math.max(0, Math.min(...free));
}

export async function isAllowed({ client }: Api, resourceAttributes: object): Promise<boolean> {
  const review = await client.create(r.selfSubjectAccessReviews, { metadata: {}, spec: { resourceAttributes } }, {});
  return review.status?.allowed === true;
}

export async function mayWriteSecrets(api: Api): Promise<boolean> {
  const mayUse = (verb: string) => isAllowed(api, { namespace: api.namespace, verb, resource: 'secrets' });
  return (await Promise.all(['get', 'create', 'update', 'delete'].map(mayUse))).every(Boolean);
}
