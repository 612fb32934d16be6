/** The logs of deleted pods, from the agents, for those who may read all pod logs of the namespace. */

import type { Node } from '../../machinery/kinds/types.ts';
import { conditionOf } from '../../machinery/objects/conditions.ts';
import {
  isSelected,
  type NamespaceScope,
  type RetainedList,
  type RetainedLogs,
  type RetainedPod,
  type RetainedText,
  retainedLogsPath,
  retainedTextPath,
} from '../../machinery/pods/retained-logs.ts';
import { namespaces, nodes } from '../../machinery/resources/resources.ts';
import { notFound } from '../../machinery/values/status.ts';
import type { OwnPath } from '../requests/types.ts';
import type { User } from '../requests/user.ts';
import { callAgent } from '../upstream/agents.ts';
import { type LogSources, logAccess, nameIn, subjectsIn } from './log-access.ts';

/** A slower node is reported as unreachable. */
const listTimeoutMs = 5_000;
const textTimeoutMs = 30_000;

export class RetainedLogQueries {
  readonly #sources: LogSources;

  constructor(sources: LogSources) {
    this.#sources = sources;
  }

  routes(): Map<string, OwnPath> {
    return new Map<string, OwnPath>([
      [retainedLogsPath, { get: this.list.bind(this) }],
      [retainedTextPath, { get: this.text.bind(this) }],
    ]);
  }

  /** All nodes are queried, since a deleted pod's node is unknown. */
  async list(user: User, query: URLSearchParams, signal: AbortSignal): Promise<RetainedList> {
    const { scope, namespaceExists } = await logAccess(this.#sources, { user, query }, signal);
    const subjects = subjectsIn(query);

    const { items: all } = await this.#sources.client.list(nodes, { resourceVersion: '0', signal });
    const responses = await Promise.all(all.map((node) => this.#podsOn(node, agentPath(scope))));
    signal.throwIfAborted();

    const found = responses.flatMap((pods) => pods ?? []);
    const unreachable = all.filter((_, index) => !responses[index]).map(({ metadata }) => metadata.name);
    if (!namespaceExists && found.length + unreachable.length === 0) throw notFound(namespaces, scope.name!);
    return {
      items: found.filter((pod) => isSelected(pod, subjects)).sort((a, b) => b.deletedAt.localeCompare(a.deletedAt)),
      unreachable,
    };
  }

  async text(user: User, query: URLSearchParams, signal: AbortSignal): Promise<RetainedText> {
    const { scope } = await logAccess(this.#sources, { user, query }, signal);
    const run = ['uid', 'container', 'attempt'].map((key) => nameIn(query, key)).join('/');
    const options = new URLSearchParams([...query].filter(([key]) => key === 'tailLines' || key === 'timestamps'));

    const request = { nodeName: nameIn(query, 'node'), path: agentPath(scope, `/${run}`, options), timeoutMs: textTimeoutMs };
    return (await callAgent(this.#sources.upstreams, request)) as RetainedText;
  }

  /** For callers that have checked the permission for one namespace only. */
  ofPresentNamespaces(user: User, signal: AbortSignal): RetainedLogs {
    const present = (query: URLSearchParams) => new URLSearchParams([['deletedNamespace', 'false'], ...query]);
    return { list: (query) => this.list(user, present(query), signal), text: (query) => this.text(user, present(query), signal) };
  }

  /** Undefined if the node does not respond. */
  async #podsOn(node: Node, path: string): Promise<RetainedPod[] | undefined> {
    if (conditionOf(node, 'Ready')?.status === 'Unknown') return undefined;
    try {
      const request = { nodeName: node.metadata.name, path, timeoutMs: listTimeoutMs };
      return (await callAgent(this.#sources.upstreams, request)) as RetainedPod[];
    } catch {
      // The response names the node as missing.
      return undefined;
    }
  }
}

/** `rest` continues the path. Agents of 1.3.0 know only the first form. */
function agentPath({ name, uid, exceptUid }: NamespaceScope, rest = '', options = new URLSearchParams()): string {
  if (exceptUid) options.set('exceptUid', exceptUid);
  const base = uid ? `/retained-logs/${uid}` : `/retained-logs-by-name/${name}`;
  return `${base}${rest}${options.size > 0 ? `?${options}` : ''}`;
}
