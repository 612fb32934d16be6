/** `/kontiki/logs/search`: all nodes search their own logs, since a deleted pod's node is unknown. Their results are merged here. */
import { KeyedMutex } from '../../lib/async/keyed-mutex.ts';
import { errorMessage } from '../../lib/errors.ts';
import { accountableUser } from '../../machinery/access/user-slots.ts';
import type { Node } from '../../machinery/kinds/types.ts';
import { conditionOf } from '../../machinery/objects/conditions.ts';
import {
  type Findings,
  type LineFilter,
  type LogSearchResult,
  mergedFindings,
  type NodeSearch,
  noFindings,
  patternOf,
  type RemovedNode,
  type SearchGap,
  searchLimits,
} from '../../machinery/pods/log-search.ts';
import { namespaces, nodes } from '../../machinery/resources/resources.ts';
import { badRequest, isReason, notFound } from '../../machinery/values/status.ts';
import type { User } from '../requests/user.ts';
import { callAgent } from '../upstream/agents.ts';
import { allNamespacesAccess, flagIn, type LogSources, logAccess, subjectsIn } from './log-access.ts';

/** A slower node is reported as unreachable. */
const timeoutMs = searchLimits.ms + 10_000;
/** Of all nodes' responses together. In a large cluster each node returns fewer lines, and the result says so. */
const responsesBytesMax = 64 * 1024 ** 2;

export function logSearchQueries(sources: LogSources, removedSince: (sinceMs?: number) => Promise<RemovedNode[]>) {
  /** One search of a user at a time, so that one user cannot occupy a node's threads. */
  const turns = new KeyedMutex();

  async function searchOn(node: Node, search: NodeSearch, signal: AbortSignal): Promise<Findings> {
    const nodeName = node.metadata.name;
    const missing = (reason: SearchGap, message?: string) => ({
      ...noFindings,
      incomplete: [{ node: nodeName, reason, ...(message && { message }) }],
    });
    if (conditionOf(node, 'Ready')?.status === 'Unknown') return missing('Unreachable');
    try {
      const body = Buffer.from(JSON.stringify(search));
      return (await callAgent(sources.upstreams, { nodeName, path: '/log-search', body, timeoutMs, signal })) as Findings;
    } catch (error) {
      if (isReason(error, 'NotFound')) return missing('Unsupported');
      return isReason(error, 'ServiceUnavailable') ? missing('Unreachable') : missing('Failed', errorMessage(error));
    }
  }

  return async (user: User, query: URLSearchParams, signal: AbortSignal): Promise<LogSearchResult> => {
    const subjects = subjectsIn(query);
    const filter = filterIn(query);
    const size = { lines: linesIn(query), bytes: searchLimits.resultBytes };
    const arePods = subjects.length > 0 && subjects.every((subject) => subject.startsWith('pod/'));
    const pods = arePods ? subjects.map((subject) => subject.slice('pod/'.length)) : undefined;
    const { scope, namespaceExists } = flagIn(query, 'allNamespaces')
      ? allNamespacesAccess(sources, user)
      : await logAccess(sources, { user, query, pods }, signal);

    const findings = await turns.run(accountableUser(user.name), async () => {
      const { items } = await sources.client.list(nodes, { resourceVersion: '0', signal });
      const share = { ...size, bytes: Math.min(size.bytes, responsesBytesMax / Math.max(1, items.length)) };
      const search = { scope, of: subjects, container: query.get('container') || undefined, filter, size: share };
      return mergedFindings(await Promise.all(items.map((node) => searchOn(node, search, signal))), size);
    });
    signal.throwIfAborted();

    const removed = await removedSince(filter.sinceMs);
    const isUnknown =
      !namespaceExists && subjects.length + removed.length + findings.containers.length + findings.incomplete.length === 0;
    if (isUnknown) throw notFound(namespaces, scope.name!);
    return { ...findings, removed, deletedNamespace: scope.name !== undefined && scope.uid === undefined };
  };
}

function filterIn(query: URLSearchParams): LineFilter {
  const [sinceMs, untilMs] = ['sinceTime', 'untilTime'].map((key) => {
    const text = query.get(key);
    if (!text) return undefined;
    const isTime = /^\d{4}-\d\d-\d\dT.*(Z|[+-]\d\d:\d\d)$/.test(text) && !Number.isNaN(Date.parse(text));
    if (!isTime) throw badRequest(`${key}=${text} is not an RFC 3339 time, such as 2026-03-01T09:30:00Z`);
    return Date.parse(text);
  });
  if ((sinceMs ?? -Infinity) > (untilMs ?? Infinity)) throw badRequest('the time range ends before it begins');

  const grep = query.get('grep') || undefined;
  try {
    if (grep) patternOf(grep);
  } catch (error) {
    throw badRequest(`invalid pattern: ${errorMessage(error)}`);
  }
  return { sinceMs, untilMs, grep, ignoreCase: flagIn(query, 'ignoreCase') ?? false };
}

function linesIn(query: URLSearchParams): number {
  const text = query.get('tailLines') ?? String(searchLimits.lines);
  if (/^\d+$/.test(text) && Number(text) <= searchLimits.lines) return Number(text);
  throw badRequest(`a search returns 0 to ${searchLimits.lines} lines, not ${text}`);
}
