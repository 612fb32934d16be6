/** The inputs of a response: the cluster as the caller may see it, and the recorded decisions. */
import type { TcpPortProbe } from '../lib/net/tcp-port-probe.ts';
import type { Client, ListOptions } from '../machinery/client/client.ts';
import {
  type DecisionRecord,
  decisionKey,
  type Refusal,
  type RefusedRequest,
  refusedRequests,
  type Unplaced,
} from '../machinery/diagnosis/decisions.ts';
import type { NodeLoopFailure } from '../machinery/diagnosis/failing-loops.ts';
import type { QuorumLoss } from '../machinery/diagnosis/quorum-loss.ts';
import type { Event, KubeObject, Node, Pod } from '../machinery/kinds/types.ts';
import type { UsageResponse } from '../machinery/metrics/usage.ts';
import { type ConnectionResult, type ConnectionTest, connectionTestPath } from '../machinery/network/network-probe.ts';
import { conditionOf, isUnreachable } from '../machinery/objects/conditions.ts';
import type { Listener } from '../machinery/pods/evidence.ts';
import { type ImageVersion, importedImagesResource } from '../machinery/pods/imported-images.ts';
import type { RetainedLogs } from '../machinery/pods/retained-logs.ts';
import * as r from '../machinery/resources/resources.ts';
import type { BuiltIn } from '../machinery/settings/built-ins.ts';
import { isReason, StatusError, unless } from '../machinery/values/status.ts';
import { type ListAll, type ListedReach, listedReach } from '../network/index.ts';
import type { HostUse } from '../routing/hosts/host-uses.ts';
import { HostIndex, sharedHostMessages } from '../routing/hosts/shared-hosts.ts';
import type { OrderStatus } from '../routing/ingress/acme-orders.ts';
import type { NodeFailure, NodeProblem } from './explanation.ts';
import { type CallAgent, type CounterResponses, NodeEvidence } from './node-evidence.ts';
import { isAdmin, may, maySeeNodeImpact } from './rights.ts';

type ImportedImage = Pick<ImageVersion, 'repository' | 'digest' | 'tags'>;

export interface SourcesOptions {
  /** Has the caller's permissions. */
  client: Client;
  records: (key: string) => readonly DecisionRecord[];
  probePort: TcpPortProbe;
  /** If omitted, nodes give no evidence, and connections are not tested with real packets. */
  callAgent?: CallAgent | undefined;
  /** Set for a search of the whole cluster, which must stay cheap. */
  recentListeners?: Map<string, Listener[] | undefined>;
  recentCounters?: CounterResponses;
  /** The nodes whose Ingress proxies are queried. The caller need not be allowed to list them. */
  readyNodes?: () => string[];
  /** Has all permissions. If omitted, Nodes are read with the caller's. */
  storedNode?: (name: string) => Node | undefined;
  /** The UID of the namespace that has this name now. The caller need not be allowed to read it. */
  namespaceUid?: (name: string) => string | undefined;
  /** Has all permissions. */
  importedImages?: (namespace: string) => readonly ImportedImage[];
  /** Reads the setting `builtIns.disable`. */
  isDisabled?: (name: BuiltIn) => boolean;
  /** Reads the setting `loadBalancer.addresses`. */
  isInPool?: (ip: string) => boolean;
  /** See `ExternalAddresses.routed`. */
  routedAddresses?: () => Record<string, string> | undefined;
  /** Why the API refuses new objects now. It tells that to every user who writes. */
  diskPressure?: () => string | undefined;
  /** Checks a permission of a pod's ServiceAccount. */
  isAllowed?: (
    spec: { user: string; groups: string[]; resourceAttributes: RefusedRequest },
    signal: AbortSignal,
  ) => Promise<boolean>;
  /** Has all permissions. */
  retainedLogs?: (signal: AbortSignal) => RetainedLogs;
  /** An object's resource usage: see src/api/computed/usage-queries.ts. */
  usage: (query: URLSearchParams, signal: AbortSignal) => Promise<UsageResponse>;
  /** All namespaced resources, except those of extension API servers. */
  namespacedResources: readonly r.Resource[];
  /** See NodeFailures. If omitted, failure impact is not reported. */
  failures?: (() => Promise<NodeFailure[]>) | undefined;
  /** If omitted, node problems are not reported. */
  nodeProblems?: (() => NodeProblem[]) | undefined;
  /** Their errors are only for administrators. */
  failingLoops?: () => NodeLoopFailure[];
  /** The hosts of all namespaces. If omitted, shared hosts are not reported. */
  hostUses?: (() => HostUse[]) | undefined;
  /** Has all permissions. If omitted, routes are not checked against NetworkPolicies. */
  listAll?: ListAll;
  /** A host name's IPv4 addresses, by this node's DNS. Undefined if it has none. */
  resolve?: (name: string, signal: AbortSignal) => Promise<string[] | undefined>;
  /** The unfinished ACME order for a Secret, NAMESPACE/NAME. Has all permissions. */
  orderOf?: (secret: string) => OrderStatus | undefined;
  /** '0' reads this node's state, which needs no quorum. Default: the latest. */
  resourceVersion?: '0';
  /** Set without a quorum, as far as the caller may see it. */
  loss?: QuorumLoss;
  nowMs: number;
  signal: AbortSignal;
}

type NodeLoss = { state: 'removed' } | { state: 'unreachable'; since: string | undefined };

/** Usage retention. */
const usageSecondsMax = 30 * 86_400;
/** The agent waits 2 s for packets. */
const connectionTestMs = 10_000;
/** Each may wait for the DNS. Further names of a request are not looked up. */
const lookupsMax = 5;

export const eventTimeMs = ({ lastTimestamp, eventTime, metadata }: Event): number =>
  Date.parse(lastTimestamp ?? eventTime ?? metadata.creationTimestamp ?? '');

export class Sources {
  readonly nowMs: number;
  readonly #options: SourcesOptions;
  readonly nodeEvidence: NodeEvidence;
  readonly #lists = new Map<string, Promise<KubeObject[] | 'forbidden' | undefined>>();
  readonly #lookups = new Map<string, Promise<string[]>>();
  readonly #losses = new Map<string, Promise<NodeLoss | undefined>>();
  #failingLoops: NodeLoopFailure[] | undefined;
  #reach: [ListedReach | undefined] | undefined;

  constructor(options: SourcesOptions) {
    this.#options = options;
    this.nowMs = options.nowMs;
    this.nodeEvidence = new NodeEvidence(options.client, options.callAgent, options.signal, options.recentCounters);
  }

  get recentListeners(): SourcesOptions['recentListeners'] {
    return this.#options.recentListeners;
  }

  get loss(): QuorumLoss | undefined {
    return this.#options.loss;
  }

  get namespacedResources(): readonly r.Resource[] {
    return this.#options.namespacedResources;
  }

  readyNodes(): string[] {
    return this.#options.readyNodes?.() ?? [];
  }

  /** Whether a pod's node is lost. Whoever may read the pod may know that, as its Ready condition shows it later too. */
  lossOf(name: string): Promise<NodeLoss | undefined> {
    return this.#losses.getOrInsertComputed(name, async () => {
      const { storedNode } = this.#options;
      const node = storedNode ? storedNode(name) : await this.find(r.nodes, undefined, name);
      if (!node) return storedNode && { state: 'removed' };
      return isUnreachable(node) ? { state: 'unreachable', since: conditionOf(node, 'Ready')?.lastTransitionTime } : undefined;
    });
  }

  /** The nodes on which this loop keeps failing. */
  failuresOf(loop: string): NodeLoopFailure[] {
    this.#failingLoops ??= this.#options.failingLoops?.() ?? [];
    return this.#failingLoops.filter((failure) => failure.loop === loop);
  }

  /** The proxy's verdicts. They name objects that the caller may not be allowed to read. Undefined without NetworkPolicies. */
  proxyReach(): ListedReach | undefined {
    const { listAll } = this.#options;
    this.#reach ??= [listAll && listedReach(listAll)];
    return this.#reach[0];
  }

  /** A host name's IPv4 addresses, which may be none. Undefined if it is not looked up. */
  async resolve(name: string): Promise<string[] | undefined> {
    const { resolve, signal } = this.#options;
    if (!resolve || this.recentListeners || this.#lookups.size >= lookupsMax) return this.#lookups.get(name);
    return this.#lookups.getOrInsertComputed(name, async () => (await resolve(name, signal)) ?? []);
  }

  /** Only for a Secret that the caller may read. */
  orderOf(secret: string): OrderStatus | undefined {
    return this.#options.orderOf?.(secret);
  }

  isDisabled(name: BuiltIn): boolean {
    return this.#options.isDisabled?.(name) ?? false;
  }

  routedAddresses(): Record<string, string> {
    return this.#options.routedAddresses?.() ?? {};
  }

  isInPool(ip: string): boolean {
    return this.#options.isInPool?.(ip) ?? false;
  }

  diskPressure(): string | undefined {
    return this.#options.diskPressure?.();
  }

  /** StatusError when it does not exist, or the caller may not read it. */
  get<T extends KubeObject>(resource: r.Resource<T>, namespace: string | undefined, name: string): Promise<T> {
    const { client, resourceVersion, signal } = this.#options;
    return client.get(resource, name, { ...(namespace ? { namespace } : {}), resourceVersion, signal });
  }

  /** Lists cluster-wide. Rejects with StatusError if the caller may not. */
  async need<T extends KubeObject>(resource: r.Resource<T>): Promise<T[]> {
    const { client, resourceVersion, signal } = this.#options;
    return (await client.list(resource, { resourceVersion, signal })).items;
  }

  /** Undefined: it does not exist, or the caller may not read it. */
  async find<T extends KubeObject>(resource: r.Resource<T>, namespace: string | undefined, name: string): Promise<T | undefined> {
    return unless(['Forbidden', 'NotFound'], this.get(resource, namespace, name));
  }

  /** Whether the object is known not to exist. */
  async lacks(resource: r.Resource, namespace: string | undefined, name: string): Promise<boolean> {
    const isMissing = unless('NotFound', this.get(resource, namespace, name)).then((found) => !found);
    return (await unless('Forbidden', isMissing)) ?? false;
  }

  /** Undefined: the caller may not read them, or their CRD is missing. That is not the same as none. */
  async list<T extends KubeObject>(resource: r.Resource<T>, options: ListOptions = {}): Promise<T[] | undefined> {
    const items = await this.#listOnce(resource, options);
    return Array.isArray(items) ? ([...items] as T[]) : undefined;
  }

  async isForbidden(resource: r.Resource, options: ListOptions = {}): Promise<boolean> {
    return (await this.#listOnce(resource, options)) === 'forbidden';
  }

  /** Unlike `isForbidden`, it reads no objects. */
  mayList({ group, resource }: r.Resource, namespace?: string): Promise<boolean> {
    return may(this.#options.client, { verb: 'list', group, resource, namespace }, this.#options.signal);
  }

  isAdmin(): Promise<boolean> {
    return isAdmin(this.#options.client, this.#options.signal);
  }

  #listOnce(resource: r.Resource, options: ListOptions): Promise<KubeObject[] | 'forbidden' | undefined> {
    const key = JSON.stringify([resource.group, resource.resource, options]);
    const items = this.#lists.get(key) ?? this.#read(resource, options);
    this.#lists.set(key, items);
    return items;
  }

  async #read(resource: r.Resource, options: ListOptions): Promise<KubeObject[] | 'forbidden' | undefined> {
    const { client, resourceVersion, signal } = this.#options;
    if (this.#lacksLocally(resource)) return undefined;
    try {
      return (await unless('NotFound', client.list(resource, { resourceVersion, ...options, signal })))?.items;
    } catch (error) {
      if (!isReason(error, 'Forbidden')) throw error;
      return 'forbidden';
    }
  }

  /** The API needs a quorum to confirm that a CRD, such as that of Gateways, is not installed. */
  #lacksLocally({ group, resource, namespaced }: r.Resource): boolean {
    if (this.#options.resourceVersion !== '0' || !group.includes('.')) return false;

    const ofGroup = this.namespacedResources.filter((known) => known.group === group);
    // An add-on's cluster-scoped CRDs are installed with its namespaced ones.
    if (!namespaced) return ofGroup.length === 0 && !group.endsWith('.k8s.io');
    return !ofGroup.some((known) => known.resource === resource);
  }

  /** Whether a process listens on the pod's TCP port. Undefined if unknown, or if the caller may not connect to it. */
  async probePort({ metadata, status }: Pod, port: number): Promise<'open' | 'refused' | undefined> {
    const { probePort, client, signal } = this.#options;
    const { namespace = '', name } = metadata;
    const resourceAttributes = { verb: 'create', resource: 'pods', subresource: 'portforward', namespace, name };
    if (!status?.podIP) return undefined;
    return (await may(client, resourceAttributes, signal)) ? probePort(status.podIP, port) : undefined;
  }

  /** Whether the caller could open a connection from this pod, or from a node, without our help. */
  maySendFrom(pod: Pod | undefined, nodeName: string): Promise<boolean> {
    const { client, signal } = this.#options;
    const { namespace, name } = pod?.metadata ?? {};
    const what = pod
      ? { resource: 'pods', subresource: 'exec', namespace, name }
      : { resource: 'nodes', subresource: 'proxy', name: nodeName };
    return may(client, { verb: 'create', ...what }, signal);
  }

  /** Has a node send real packets. Returns a message if it could not; undefined if this explainer has no agent access. */
  async testConnection(nodeName: string, test: ConnectionTest): Promise<ConnectionResult | string | undefined> {
    const body = Buffer.from(JSON.stringify(test));
    try {
      const request = { nodeName, path: connectionTestPath, body, timeoutMs: connectionTestMs };
      return (await this.#options.callAgent?.(request)) as ConnectionResult | undefined;
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
      return error.message;
    }
  }

  /** The impact if a node failed now. Undefined if the caller may not read everything involved. */
  async failures(): Promise<NodeFailure[] | undefined> {
    const { failures, client, signal } = this.#options;
    return failures && (await maySeeNodeImpact(client, signal)) ? failures() : undefined;
  }

  /** A node's network and disk problems. Empty for callers who may not see the other nodes. */
  async problemsOf(node: string): Promise<NodeProblem[]> {
    const { nodeProblems, client, signal } = this.#options;
    const own = (nodeProblems?.() ?? []).filter(({ nodes }) => nodes === 'all' || nodes.includes(node));
    return own.length > 0 && (await may(client, { verb: 'list', resource: 'nodes' }, signal)) ? own : [];
  }

  /** Who else uses the hosts of an object that the caller has read. Its Events name the same objects. */
  sharedHosts(object: KubeObject): string[] {
    return sharedHostMessages(new HostIndex(this.#options.hostUses?.() ?? []).sharedBy(object));
  }

  /** The usage since `fromMs` of a pod that the caller has read. */
  usage({ metadata: { name, namespace = '' } }: Pod, fromMs: number): Promise<UsageResponse> {
    const { usage, signal } = this.#options;
    const sinceSeconds = Math.min(usageSecondsMax, Math.max(1, Math.ceil((this.nowMs - fromMs) / 1_000)));
    const query = new URLSearchParams({ of: 'pods', namespace, name, sinceSeconds: String(sinceSeconds), points: '1000' });
    return usage(query, signal);
  }

  /** Undefined if the caller may not read all logs of the namespace, and without a quorum. */
  async retainedLogs(namespace: string): Promise<RetainedLogs | undefined> {
    const { retainedLogs, resourceVersion, client, signal } = this.#options;
    if (!retainedLogs || resourceVersion === '0') return undefined;
    const isAllowed = await may(client, { verb: 'get', resource: 'pods', subresource: 'log', namespace }, signal);
    return isAllowed ? retainedLogs(signal) : undefined;
  }

  /** Also empty if the caller may not list them. */
  async importedImages(namespace: string): Promise<readonly ImportedImage[]> {
    const { importedImages, client, signal } = this.#options;
    const all = importedImages?.(namespace) ?? [];
    return all.length > 0 && (await may(client, { verb: 'list', ...importedImagesResource, namespace }, signal)) ? all : [];
  }

  /** An object's events of the last hour, newest first. */
  async events({ kind, metadata }: KubeObject): Promise<Event[]> {
    const fieldSelector = `involvedObject.kind=${kind},involvedObject.name=${metadata.name}`;
    const found = await this.list(r.events, { namespace: metadata.namespace || 'default', fieldSelector });
    return (found ?? [])
      .filter(({ involvedObject: { uid } }) => !uid || uid === metadata.uid)
      .sort((a, b) => eventTimeMs(b) - eventTimeMs(a));
  }

  /** The object's decisions, oldest first, without details of other objects that the caller may not read. */
  async decisions(resource: r.Resource, { metadata }: Pick<KubeObject, 'metadata'>): Promise<DecisionRecord[]> {
    const { namespace, name } = metadata;
    const records = this.#options.records(decisionKey(resource, namespace, name));
    if (records.length === 0) return [];
    // An earlier namespace of the same name may have had other owners.
    const home = namespace ? await this.find(r.namespaces, undefined, namespace) : undefined;
    const sinceMs = Date.parse(home?.metadata.creationTimestamp ?? metadata.creationTimestamp ?? '');
    const uid = namespace && (this.#options.namespaceUid?.(namespace) ?? home?.metadata.uid);
    // Records of releases before 1.0.0 have only their time.
    const own = records.filter(({ atMs, namespaceUid }) => (namespaceUid === undefined ? atMs >= sinceMs : namespaceUid === uid));
    const seesNodes = (await this.list(r.nodes)) !== undefined;
    return Promise.all(own.map(async (record) => ({ ...record, decision: await this.#shown(record, namespace, seesNodes) })));
  }

  /** The pod's requests that the API has refused, and would still refuse. Like its log, they show what it does. */
  async refusedRequests(pod: Pod): Promise<RefusedRequest[]> {
    const { records, isAllowed, signal } = this.#options;
    const { namespace, name, uid } = pod.metadata;
    const requests = records(decisionKey(refusedRequests, namespace, name)).flatMap(({ decision }) =>
      decision.type === 'request-refused' && decision.podUid === uid ? decision.request : [],
    );
    if (requests.length === 0 || !isAllowed || !(await this.nodeEvidence.may(pod, 'log'))) return [];

    const user = `system:serviceaccount:${namespace}:${pod.spec?.serviceAccountName ?? 'default'}`;
    const groups = ['system:serviceaccounts', `system:serviceaccounts:${namespace}`, 'system:authenticated'];
    const allowed = await Promise.all(
      requests.map((resourceAttributes) => isAllowed({ user, groups, resourceAttributes }, signal)),
    );
    return requests.filter((_, index) => !allowed[index]);
  }

  async #shown({ decision }: DecisionRecord, own: string | undefined, seesNodes: boolean): Promise<DecisionRecord['decision']> {
    if (decision.type === 'preempted') {
      const [namespace = '', name = ''] = decision.by.split('/');
      const isKnown = namespace === own || (await this.find(r.pods, namespace, name)) !== undefined;
      return isKnown ? decision : { ...decision, by: 'another pod' };
    }
    if (decision.type === 'unplaced') {
      const refusals = await Promise.all(decision.refusals.map((refusal) => this.#withKnownHolders(refusal, own)));
      return seesNodes ? { ...decision, refusals } : withoutNodes({ ...decision, refusals });
    }
    if (seesNodes || decision.type !== 'placed') return decision;
    const { next: _, ...rest } = decision;
    return rest;
  }

  /** Redacts the names of holders in other namespaces that the caller may not read. */
  async #withKnownHolders(refusal: Refusal, own: string | undefined): Promise<Refusal> {
    if (!refusal.holders) return refusal;
    const holders = await Promise.all(
      refusal.holders.map(async ({ name: full, ...holder }) => {
        const [namespace, name = ''] = full?.split('/') ?? [];
        const resource: r.Resource = holder.what === 'pod' ? r.pods : r.services;
        const isKnown = full !== undefined && (namespace === own || (await this.find(resource, namespace, name)) !== undefined);
        return isKnown ? { ...holder, name: full } : holder;
      }),
    );
    return { ...refusal, holders };
  }
}

const withoutNodes = (decision: Unplaced): Unplaced => ({
  ...decision,
  refusals: decision.refusals.map((refusal) => ({ ...refusal, nodes: [] })),
});
