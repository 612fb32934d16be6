/** Permission checks for the caller. */
import type { Client } from '../machinery/client/client.ts';
import * as r from '../machinery/resources/resources.ts';
import { failure } from '../machinery/values/status.ts';

/** `client` has the caller's permissions. */
export async function may(client: Client, resourceAttributes: object, signal: AbortSignal): Promise<boolean> {
  const review = await client.create(r.selfSubjectAccessReviews, { metadata: {}, spec: { resourceAttributes } }, { signal });
  return review.status?.allowed ?? false;
}

/** Whether the caller may run the `kontiki` commands of administrators. */
export async function isAdmin(client: Client, signal: AbortSignal): Promise<boolean> {
  const spec = { nonResourceAttributes: { verb: 'post', path: '/kontiki/control' } };
  const review = await client.create(r.selfSubjectAccessReviews, { metadata: {}, spec }, { signal });
  return review.status?.allowed ?? false;
}

/** The resources that a node failure report names. */
const namedByFailures: readonly r.Resource[] = [r.nodes, r.pods, r.persistentVolumes, r.persistentVolumeClaims];

/** Whether the caller may see node failure impact. */
export async function maySeeNodeImpact(client: Client, signal: AbortSignal): Promise<boolean> {
  const pending = namedByFailures.map(({ group, resource }) => may(client, { verb: 'list', group, resource }, signal));
  return (await Promise.all(pending)).every(Boolean);
}

/** Rejects with StatusError 403 unless `maySeeNodeImpact`. */
export async function requireNodeImpactAccess(client: Client, signal: AbortSignal): Promise<void> {
  if (await maySeeNodeImpact(client, signal)) return;
  throw failure(403, 'Forbidden', 'this requires permission to list nodes, pods, PVs and PVCs cluster-wide');
}
