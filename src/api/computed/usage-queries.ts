/**
 * `/kontiki/usage`: usage history of nodes, pods and volumes, from the agents. Permission to read an object covers its usage,
 * even after deletion. All nodes are queried, since a deleted pod's node is unknown.
 * Query: `of` (nodes, pods or volumes), `namespace`, `name`, `sinceSeconds` and `points` (the maximum per object).
 */

import type { Clock } from '../../lib/time/clock.ts';
import type { Client } from '../../machinery/client/client.ts';
import { type UsageColumns, type UsageKind, type UsageResponse, usageKinds } from '../../machinery/metrics/usage.ts';
import { conditionOf } from '../../machinery/objects/conditions.ts';
import { nodes as nodeResource } from '../../machinery/resources/resources.ts';
import { badRequest } from '../../machinery/values/status.ts';
import { type Authorizer, requireAccess } from '../requests/authorization.ts';
import type { User } from '../requests/user.ts';
import { callAgent } from '../upstream/agents.ts';
import type { Upstreams } from '../upstream/upstream.ts';

const resources: Record<UsageKind, string> = { nodes: 'nodes', pods: 'pods', volumes: 'persistentvolumeclaims' };
const daySeconds = 86_400;
/** The agents' retention period. */
const sinceSecondsMax = 31 * daySeconds;
/** Chart points: many for a single object, few for each object of a list. */
const points = { one: 360, each: 60, max: 2_000 };
/** A slower node is reported as missing. */
const requestTimeoutMs = 5_000;

export interface UsageSources {
  authorizer: Authorizer;
  upstreams: Upstreams;
  /** Acts as the system user. */
  client: Client;
  clock: Clock;
}

export function usageQueries({ authorizer, upstreams, client, clock }: UsageSources) {
  return async (user: User, query: URLSearchParams, signal: AbortSignal): Promise<UsageResponse> => {
    const kind = query.get('of') as UsageKind;
    if (!usageKinds.includes(kind)) throw badRequest(`unknown value of=${kind ?? ''}: use ${usageKinds.join(', ')}`);
    const name = query.get('name') || undefined;
    const namespace = kind === 'nodes' ? undefined : query.get('namespace') || undefined;
    if (name && kind !== 'nodes' && !namespace) throw badRequest('a namespaced object requires namespace=');
    const sinceSeconds = amount(query, 'sinceSeconds', daySeconds, sinceSecondsMax);
    const most = amount(query, 'points', name ? points.one : points.each, points.max);
    const attributes = { user, verb: name ? 'get' : 'list', group: '', resource: resources[kind] };
    requireAccess(authorizer, { ...attributes, ...(namespace ? { namespace } : {}), ...(name ? { name } : {}) });

    const requested = new URLSearchParams({
      of: kind,
      ...(namespace ? { namespace } : {}),
      ...(name ? { name } : {}),
      sinceMs: String(clock.wallMs() - sinceSeconds * 1_000),
      points: String(most),
    });
    const nodes = (await client.list(nodeResource, { resourceVersion: '0', signal })).items.filter(
      ({ metadata }) => kind !== 'nodes' || !name || metadata.name === name,
    );
    const response: UsageResponse = { items: [], missing: [] };
    const request = async (nodeName: string) => {
      try {
        const found = await callAgent(upstreams, { nodeName, path: `/usage?${requested}`, timeoutMs: requestTimeoutMs });
        response.items.push(...(found as UsageColumns[]));
      } catch {
        // The node's condition gives the reason.
        response.missing.push(nodeName);
      }
    };
    await Promise.all(
      nodes.map(async ({ metadata, status }) => {
        const silent = conditionOf({ status }, 'Ready')?.status === 'Unknown';
        if (silent) response.missing.push(metadata.name);
        else await request(metadata.name);
      }),
    );
    signal.throwIfAborted();
    const sortKey = (one: UsageColumns) => `${one.namespace ?? ''}/${one.name}`;
    response.items.sort((a, b) => sortKey(a).localeCompare(sortKey(b)) || (a.at[0] ?? 0) - (b.at[0] ?? 0));
    response.missing.sort();
    return response;
  };
}

function amount(query: URLSearchParams, name: string, usual: number, most: number): number {
  const text = query.get(name);
  if (text === null) return usual;
  const value = Number(text);
  if (!Number.isInteger(value) || value < 1 || value > most)
    throw badRequest(`${name}=${text} is not an integer from 1 to ${most}`);
  return value;
}
