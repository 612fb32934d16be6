/** Responds to `kontiki why` with the caller's permissions. */

import { linesText } from '../lib/text/printable.ts';
import type { Clock } from '../lib/time/clock.ts';
import { adviceLines } from '../machinery/diagnosis/advice.ts';
import type { DecisionRecord } from '../machinery/diagnosis/decisions.ts';
import type { IngressCertificate } from '../machinery/diagnosis/ingress-certificate.ts';
import type { ProblemList, UnknownCheck } from '../machinery/diagnosis/problems.ts';
import { type QuorumLoss, quorumCause, stateAgeText } from '../machinery/diagnosis/quorum-loss.ts';
import { noQuorumState, withQuorumFirst } from '../machinery/diagnosis/quorum-responses.ts';
import type { Ingress } from '../machinery/kinds/kind-types.ts';
import type { KubeObject } from '../machinery/kinds/types.ts';
import type { Listener } from '../machinery/pods/evidence.ts';
import * as r from '../machinery/resources/resources.ts';
import { badRequest, failure, isReason, serviceUnavailable } from '../machinery/values/status.ts';
import { counted, sinceText } from '../machinery/values/words.ts';
import { type ExplainedProblem, explainCluster, type FindProblems, scopeOf } from './cluster.ts';
import { type Conclusion, concluded } from './conclusion.ts';
import { limitConcurrency, type QueryRequest } from './concurrency-limit.ts';
import { decisionText } from './decision-text.ts';
import { deletedPodLog } from './deleted-pods.ts';
import { objectIn } from './explained-kinds.ts';
import type { Explanation, NodeFailure } from './explanation.ts';
import { failuresText } from './failures-text.ts';
import { followed } from './leads.ts';
import { type EntryPoint, entryPoints } from './network/access-paths.ts';
import { explainConnection } from './network/connection.ts';
import { ingressCertificates } from './network/ingress-certificates.ts';
import { RecentResponses } from './node-evidence.ts';
import { type Labelled, withReleasedState } from './released-states.ts';
import { may } from './rights.ts';
import { isApiFailure, unreadText } from './search-scope.ts';
import { Sources, type SourcesOptions } from './sources.ts';

type PerRequest = 'client' | 'records' | 'namespacedResources' | 'recentListeners' | 'resourceVersion' | 'nowMs' | 'signal';

export interface ExplainerOptions extends Omit<SourcesOptions, PerRequest> {
  /** Reads the journal, and returns a lookup by object key. */
  decisions: () => Promise<(key: string) => DecisionRecord[]>;
  namespacedResources?: () => readonly r.Resource[];
  quorumLoss?: () => Promise<QuorumLoss | undefined>;
  /** If omitted, requests about the whole cluster fail. */
  findProblems?: FindProblems;
  clock: Clock;
}

export interface WhyResponse extends Labelled<Conclusion> {
  /** Set if the response is from a state that may be outdated. */
  noQuorum?: QuorumLoss;
  about: string;
  /** Only for an Ingress. */
  certificates?: IngressCertificate[];
  /** The oldest first. */
  decisions: (DecisionRecord & { text: string })[];
  /** The whole response as text. */
  text: string;
}

/** The response to `of=cluster`. `failures=false` omits the failures, which is faster. */
export interface ClusterResponse extends WhyResponse, Partial<FailuresResponse> {
  problems: Labelled<ExplainedProblem>[];
  unknown: UnknownCheck[];
  /** Set if only this namespace was searched. */
  namespace?: string;
  /** The resources that the caller may not list. */
  unread: string[];
  /** The number of omitted items. */
  more: number;
}

/** The response to `of=failures`: the impact if a node failed now. */
export interface FailuresResponse {
  /** The worst first. */
  failures: NodeFailure[];
}

/** The response to `of=ways`, with `namespace` or for all. */
export interface AccessPathsResponse {
  entrances: EntryPoint[];
  /** The resources that the caller may not list. */
  unread: string[];
  /** The number of omitted items. */
  more: number;
}

const noDetectors: FindProblems = () => Promise.reject(serviceUnavailable('this node runs no detectors'));

/** The query has `of` and `namespace`; or `from`, `to` and `namespace` for a connection. */
export function explainer(options: ExplainerOptions): (request: QueryRequest) => Promise<WhyResponse> {
  const { decisions, quorumLoss, findProblems = noDetectors, namespacedResources = () => [], clock, ...known } = options;
  const listeners = new RecentResponses<Listener[] | undefined>();
  const counters = new RecentResponses<Promise<unknown>>();
  return limitConcurrency(async ({ query, client, signal }) => {
    const records = await decisions();
    const nowMs = clock.wallMs();
    const recentListeners = ['cluster', 'problems'].includes(query.get('of') ?? '') ? listeners.at(nowMs) : undefined;
    const recent = { recentListeners, recentCounters: recentListeners && counters.at(nowMs) };
    const given = { ...known, client, records, namespacedResources: namespacedResources(), ...recent, nowMs, signal };

    const loss = await quorumLoss?.();
    if (loss) return fromLocalState(query, given, loss, findProblems);

    try {
      return await dispatch(query, new Sources(given), findProblems);
    } catch (error) {
      // The quorum may have been lost just before the request.
      const newLoss = await quorumLoss?.();
      if (!newLoss) throw error;
      return fromLocalState(query, { ...given, nowMs: clock.wallMs() }, newLoss, findProblems);
    }
  });
}

function dispatch(query: URLSearchParams, sources: Sources, find: FindProblems): Promise<WhyResponse> {
  if (query.has('to')) return connection(query, sources);
  const of = query.get('of');
  if (of === 'failures') return nodeFailures(sources);
  if (of === 'ways') return accessPaths(query.get('namespace') || undefined, sources);
  if (of === 'problems') return problemList(query, sources, find);
  return of === 'cluster' ? cluster(query, sources, find) : object(query, sources);
}

/** The impact of node failures is left out: it assumes a working control plane. */
async function fromLocalState(
  query: URLSearchParams,
  given: SourcesOptions,
  loss: QuorumLoss,
  find: FindProblems,
): Promise<WhyResponse> {
  const { client, nowMs, signal } = given;
  const seesNodes = await may(client, { verb: 'list', resource: 'nodes' }, signal);
  const shown = seesNodes ? loss : { ...loss, nodeName: 'this node', unreachable: [] };
  const prefix = `${quorumCause(shown)}; ${stateAgeText(shown, nowMs)}`;
  if (query.get('of') === 'failures') throw serviceUnavailable(prefix);

  const sources = new Sources({ ...given, resourceVersion: '0', loss: shown, failures: undefined });
  try {
    const found = query.get('of') === 'cluster' ? cluster(query, sources, find, noQuorumState) : dispatch(query, sources, find);
    return withQuorumFirst(await found, shown, nowMs);
  } catch (error) {
    // The object may be newer than the local state.
    if (isReason(error, 'NotFound')) throw failure(404, 'NotFound', `${prefix}: ${error.message}`, error.status.details);
    throw error;
  }
}

/** Failures are omitted for callers who may not read the objects that they name. */
async function cluster(query: URLSearchParams, sources: Sources, find: FindProblems, state?: string): Promise<ClusterResponse> {
  const scope = await scopeOf(query, sources);
  const onError = (error: unknown) => {
    if (isApiFailure(error)) throw error;
    scope.fail('the impact of node failures', error);
    return undefined;
  };
  const failures = query.get('failures') === 'false' ? undefined : await sources.failures().catch(onError);
  const explanation = await explainCluster(scope, sources, find);
  const { more, unread, unknown } = explanation;
  const problems = explanation.problems.map(withReleasedState);
  const found = respond('Cluster', { ...explanation, state: state ?? explanation.state }, [], sources.nowMs);
  if (!failures) return { ...found, problems, more, unread, unknown };
  return { ...found, text: found.text + failuresText(failures), problems, more, unread, unknown, failures };
}

/** The problems without their explanations, which read logs: for `status`, `doctor` and `alert list`. */
async function problemList(query: URLSearchParams, sources: Sources, find: FindProblems): Promise<WhyResponse & ProblemList> {
  const list = await find(await scopeOf(query, sources), sources);
  const state = counted(list.items.length + list.more, 'problem');
  return { ...respond('Cluster', { state, why: [], fixes: [] }, [], sources.nowMs), ...list };
}

async function nodeFailures(sources: Sources): Promise<WhyResponse & FailuresResponse> {
  const failures = await sources.failures();
  if (!failures) throw failure(403, 'Forbidden', 'this requires permission to list nodes, pods, PVs and PVCs cluster-wide');
  const why = failures.map(({ node, effects }) => `${node}: ${effects.join('; ')}`);
  const explanation = { state: `${counted(failures.length, 'node')} checked`, why, fixes: [], decisions: [] };
  return { about: 'If a node failed now', ...withReleasedState(explanation), text: failuresText(failures), failures };
}

async function accessPaths(namespace: string | undefined, sources: Sources): Promise<WhyResponse & AccessPathsResponse> {
  const found = await entryPoints(namespace, sources);
  const why = found.entrances.flatMap(({ kind, name, ways, moreWays, problems }) => [
    ...ways.map(
      ({ address, service, port, ready }) =>
        `${address} routes through Service ${service}:${port} to ${counted(ready, 'ready pod')}`,
    ),
    ...(moreWays ? [`${kind} ${name}: ${counted(moreWays, 'more path')} not shown`] : []),
    ...problems.map((problem) => `${kind} ${name}: ${problem}`),
  ]);
  if (namespace && found.entrances.length === 0) why.push(`only the namespace ${namespace} was searched`);
  if (found.unread.length > 0) why.push(unreadText(found.unread));
  const state = counted(found.entrances.length + found.more, 'entry point');
  return { ...respond('External access', { state, why, fixes: [] }, [], sources.nowMs), ...found };
}

const withLogs: readonly r.Resource[] = [r.pods, r.deployments, r.replicaSets, r.statefulSets, r.daemonSets, r.jobs, r.cronJobs];

async function object(query: URLSearchParams, sources: Sources): Promise<WhyResponse> {
  const requestedNamespace = query.get('namespace') || 'default';
  const { resource, name, explain } = await objectIn(requestedNamespace, query.get('of') ?? '', sources);
  const namespace = resource.namespaced ? requestedNamespace : undefined;
  const about = `${resource.kind} ${namespace ? `${namespace}/` : ''}${name}`;
  const recorded = async (of: Pick<KubeObject, 'metadata'>) =>
    (await sources.decisions(resource, of)).map((record) => ({ ...record, text: decisionText(record.decision) }));
  const deleted = async () => {
    const logs = namespace && withLogs.includes(resource) && (await sources.retainedLogs(namespace));
    return logs ? deletedPodLog(logs, { namespace, of: `${resource.kind.toLowerCase()}/${name}` }, sources.nowMs) : undefined;
  };

  try {
    const found = await sources.get(resource, namespace, name);
    const [own, failures] = await Promise.all([explain(found, sources), resource === r.nodes ? sources.failures() : []]);
    const explanation = await followed(own, found, sources);
    const effects = failures?.find(({ node }) => node === name)?.effects;
    const isExplained = resource === r.pods || explanation.log || explanation.causes?.length;
    const earlier = isExplained ? undefined : await deleted();
    const why = [
      ...sources.sharedHosts(found),
      ...explanation.why,
      ...(earlier?.why ?? []),
      ...(effects ? [`if it failed now: ${effects.join('; ')}`] : []),
    ];
    const responded = respond(about, { ...explanation, ...earlier, why }, await recorded(found), sources.nowMs);
    return resource === r.ingresses
      ? { ...responded, certificates: await ingressCertificates(found as Ingress, sources) }
      : responded;
  } catch (error) {
    if (!isReason(error, 'NotFound')) throw error;
    const records = await recorded({ metadata: { name, ...(namespace && { namespace }) } });
    const earlier = await deleted();
    if (records.length === 0 && !earlier) {
      if (!namespace) throw error;
      const absence = (await sources.lacks(r.namespaces, undefined, namespace)) ? ', which does not exist' : '';
      throw failure(404, 'NotFound', `${error.message} in the namespace ${namespace}${absence}`, error.status.details);
    }
    const why = ['it no longer exists', ...(earlier?.why ?? [])];
    return respond(about, { ...earlier, state: 'gone', why, fixes: [] }, records, sources.nowMs);
  }
}

async function connection(query: URLSearchParams, sources: Sources): Promise<WhyResponse> {
  const [from, target] = [query.get('from') ?? '', query.get('to') ?? ''];
  const [, to = '', port = '', protocol = 'tcp'] = /^(.+):([a-z0-9-]+)(?:\/(tcp|udp|sctp))?$/i.exec(target) ?? [];
  if (!from || !to) {
    throw badRequest(`"${target}" has no port: use FROM TO:PORT, such as web-1 svc/db:5432, or svc/dns:53/udp`);
  }
  const request = { from, to, port, protocol: protocol.toLowerCase() as 'tcp', namespace: query.get('namespace') || 'default' };
  const explanation = await followed(await explainConnection(request, sources), undefined, sources);
  return respond(`Connection from ${from} to ${target}`, explanation, [], sources.nowMs);
}

/** Decisions shown in the text; the JSON has all. */
const shownMax = 8;

function respond(about: string, found: Explanation, decisions: WhyResponse['decisions'], nowMs: number): WhyResponse {
  const explanation = concluded(found);
  const { state, why, log } = explanation;
  const lines = [`${about}: ${state}`, ...why.map((text) => `  ${text}`), ...adviceLines(explanation)];
  if (log) lines.push(`Log of container ${log.container} in pod ${log.pod}:`, ...log.lines.map((line) => `  | ${line}`));
  if (decisions.length > 0) lines.push('Decisions:');
  for (const { atMs, times, text } of withoutRepeats(decisions).slice(-shownMax)) {
    lines.push(`  ${sinceText(atMs, nowMs)} ago${times > 1 ? ` (${times} times)` : ''}: ${text}`);
  }
  return { about, ...withReleasedState(explanation), decisions, text: linesText(lines) };
}

/** Numbers that the sentence leaves out may differ. */
function withoutRepeats(decisions: WhyResponse['decisions']): { atMs: number; times: number; text: string }[] {
  const groups: { atMs: number; times: number; text: string }[] = [];
  for (const { atMs, times = 1, text } of decisions) {
    const last = groups.at(-1);
    if (last?.text === text) groups[groups.length - 1] = { atMs, text, times: last.times + times };
    else groups.push({ atMs, text, times });
  }
  return groups;
}
