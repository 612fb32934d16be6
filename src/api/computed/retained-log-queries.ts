/**
 * The logs of deleted pods, from the agents, for those who may read all pod logs of the namespace. Agents are asked by the
 * namespace's UID, so a new namespace never gets the logs of an earlier one with its name.
 */

import type { Node } from '../../machinery/kinds/types.ts';
import { conditionOf } from '../../machinery/objects/conditions.ts';
import {
  type RetainedList,
  type RetainedPod,
  type RetainedText,
  retainedLogsPath,
  retainedTextPath,
} from '../../machinery/pods/retained-logs.ts';
import { namespaces, nodes } from '../../machinery/resources/resources.ts';
import { badRequest } from '../../machinery/values/status.ts';
import { requireAccess } from '../requests/authorization.ts';
import type { OwnPath } from '../requests/types.ts';
import type { User } from '../requests/user.ts';
import { askAgent } from '../upstream/agents.ts';
import type { UsageSources } from './usage-queries.ts';

/** A slower node is reported as unreachable. */
const listTimeoutMs = 5_000;
const textTimeoutMs = 30_000;

export class RetainedLogQueries {
  readonly #sources: Omit<UsageSources, 'clock'>;

  constructor(sources: Omit<UsageSources, 'clock'>) {
    this.#sources = sources;
  }

  routes(): Map<string, OwnPath> {
    return new Map<string, OwnPath>([
      [retainedLogsPath, { get: this.list.bind(this) }],
      [retainedTextPath, { get: this.text.bind(this) }],
    ]);
  }

  /** All nodes are asked, since a deleted pod's node is unknown. */
  async list(user: User, query: URLSearchParams, signal: AbortSignal): Promise<RetainedList> {
    const path = await this.#authorizedPath(user, query, signal);
    const of = query.get('of');
    if (of && !/^[a-z0-9]+\/[^/]+$/.test(of)) throw badRequest(`of=${of} is not KIND/NAME, such as deployment/web`);

    const { items: all } = await this.#sources.client.list(nodes, { resourceVersion: '0', signal });
    const answers = await Promise.all(all.map((node) => this.#podsOn(node, path)));
    signal.throwIfAborted();

    const items = answers
      .flatMap((pods) => pods ?? [])
      .filter(({ name, owners }) => !of || of === `pod/${name}` || owners.includes(of))
      .sort((a, b) => b.deletedAt.localeCompare(a.deletedAt));
    return { items, unreachable: all.filter((_, index) => !answers[index]).map(({ metadata }) => metadata.name) };
  }

  async text(user: User, query: URLSearchParams, signal: AbortSignal): Promise<RetainedText> {
    const base = await this.#authorizedPath(user, query, signal);
    const run = ['uid', 'container', 'attempt'].map((key) => nameIn(query, key)).join('/');
    const options = new URLSearchParams([...query].filter(([key]) => key === 'tailLines' || key === 'timestamps'));

    const request = { nodeName: nameIn(query, 'node'), path: `${base}/${run}?${options}`, timeoutMs: textTimeoutMs };
    return (await askAgent(this.#sources.upstreams, request)) as RetainedText;
  }

  async #authorizedPath(user: User, query: URLSearchParams, signal: AbortSignal): Promise<string> {
    const { authorizer, client } = this.#sources;
    const namespace = nameIn(query, 'namespace');
    // Before the check: otherwise the namespace could be replaced in between.
    const found = client.get(namespaces, namespace, { signal });
    await Promise.allSettled([found]);

    requireAccess(authorizer, { user, verb: 'get', group: '', resource: 'pods', subresource: 'log', namespace });
    return `/retained-logs/${(await found).metadata.uid}`;
  }

  /** Undefined if the node does not respond. */
  async #podsOn(node: Node, path: string): Promise<RetainedPod[] | undefined> {
    if (conditionOf(node, 'Ready')?.status === 'Unknown') return undefined;
    try {
      const request = { nodeName: node.metadata.name, path, timeoutMs: listTimeoutMs };
      return (await askAgent(this.#sources.upstreams, request)) as RetainedPod[];
    } catch {
      // The response names the node as missing.
      return undefined;
    }
  }
}

/** These become segments of a path at the agent, which trusts its callers. So `..` and `/` must not pass. */
function nameIn(query: URLSearchParams, key: string): string {
  const value = query.get(key) ?? '';
  if (!/^[a-z0-9][a-z0-9.-]*$/.test(value)) throw badRequest(`${key}= is missing or invalid: ${JSON.stringify(value)}`);
  return value;
}
