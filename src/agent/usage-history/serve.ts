/** Responds to `GET /usage` of the agent. */

import { columnsOf, type UsageColumns, type UsageKind, usageKinds } from '../../machinery/metrics/usage.ts';
import { badRequest } from '../../machinery/values/status.ts';
import type { UsageHistory } from './usage-history.ts';

/** More than the minutes in a day. */
const pointsMax = 2_000;

export async function serveUsage(history: Pick<UsageHistory, 'query'>, query: URLSearchParams): Promise<UsageColumns[]> {
  const kind = query.get('of') as UsageKind;
  const [sinceMs, points] = [Number(query.get('sinceMs')), Number(query.get('points'))];
  if (!usageKinds.includes(kind) || !(sinceMs > 0) || !(points > 0))
    throw badRequest('the parameters "of", "sinceMs" and "points" are required');
  const [namespace, name] = ['namespace', 'name'].map((part) => query.get(part) ?? undefined);
  const found = await history.query({ kind, namespace, name, sinceMs, points: Math.min(points, pointsMax) });
  return found.map(columnsOf);
}
