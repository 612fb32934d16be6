/** A node with the real API, detectors and alerts, whose state a test sets directly. */

import { kinds } from '../../../../src/api/kinds/index.ts';
import { storedObject } from '../../../../src/api/objects/lookups.ts';
import { encodeObject } from '../../../../src/api/objects/stored-objects.ts';
import { alertsIn } from '../../../../src/cluster/alert-record.ts';
import { activeAlerts } from '../../../../src/cluster/alerts/active.ts';
import { AlertChecks } from '../../../../src/cluster/alerts/checks.ts';
import { explained } from '../../../../src/cluster/alerts/explained.ts';
import { AlertReconciler } from '../../../../src/cluster/alerts/leader.ts';
import { AlertTracker } from '../../../../src/cluster/alerts/plan.ts';
import { detectors } from '../../../../src/cluster/problems/detector-list.ts';
import type { NodeState } from '../../../../src/cluster/problems/facts.ts';
import { ProblemFinder } from '../../../../src/cluster/problems/finder.ts';
import { listProblems, problemsForNodes, storedOrder } from '../../../../src/cluster/problems/index.ts';
import { LoopHealth } from '../../../../src/lib/async/loop-health.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { noCrashGuard } from '../../../../src/lib/process/crash-guard.ts';
import { type ActiveAlertList, alertsPath } from '../../../../src/machinery/diagnosis/active-alerts.ts';
import type { QuorumLoss } from '../../../../src/machinery/diagnosis/quorum-loss.ts';
import type { KubeObject } from '../../../../src/machinery/kinds/types.ts';
import { externalAddressesOf } from '../../../../src/machinery/network/external-addresses.ts';
import { type Evidence, type EvidenceRequest, evidencePath } from '../../../../src/machinery/pods/evidence.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import type { Alert, AlertRecord } from '../../../../src/rpc/messages/alerts.ts';
import { type ClusterResponse, explainer } from '../../../../src/why/index.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { listeningApi } from '../../api/listening.ts';

/** Tomorrow, when the certificates of `testCa` have expired. */
export const nowMs = Math.floor(Date.now() / 1_000 + 86_400) * 1_000;
export const ago = (seconds: number) => new Date(nowMs - seconds * 1_000).toISOString();

/** `owner` may do everything in the namespace shop, and `stranger` in another one. */
export type Viewer = 'administrator' | 'owner' | 'stranger';
const homes = { owner: 'shop', stranger: 'other' };

export type Stored = [r.Resource, object];

export async function problemCluster(
  objects: readonly Stored[] = [],
  used = detectors,
  counters?: object | ((path: string) => object[]),
  evidence = (_: EvidenceRequest): Evidence => ({}),
) {
  const clock = new ManualClock(nowMs);
  const { signal } = new AbortController();
  const record: AlertRecord = { alerts: [], receivers: [], by: 'a' };
  let loss: QuorumLoss | undefined;

  const server = await listeningApi({ kinds, alerts: async () => activeAlerts(record.alerts) });
  const { api, store } = server;
  const node: NodeState = {
    store,
    local: store,
    api: { client: api.client, callAgent: api.callAgent, certificates: { live: () => [] } },
    members: async () => [],
    health: { list: () => [], get: () => undefined },
    manifests: () => [],
    backups: async () => ({ makers: [], isOverdue: false }),
    historyReaches: async () => [],
    leaderVip: async () => undefined,
    upgrade: () => undefined,
    quarantinedKeys: () => [],
    failingLoops: () => [],
    alerts: () => record,
    stateUsage: () => ({ usedBytes: 74, budget: { bytes: 100 }, limitBytes: 100 }),
    crashGuard: noCrashGuard,
    shared: { ignoredKeys: [] },
    clock,
  };
  const countersAt = (path: string) => (typeof counters === 'function' ? counters(path) : [counters]);
  const finder = new ProblemFinder(node, used);
  const explain = explainer({
    findProblems: (scope, sources) => finder.list(scope, sources),
    quorumLoss: async () => loss,
    decisions: async () => () => [],
    failingLoops: () => node.failingLoops(),
    orderOf: (secret) => storedOrder(store, secret),
    readyNodes: () => ['a'],
    isInPool: (ip) => ip.startsWith('10.0.0.24'),
    routedAddresses: () => externalAddressesOf(storedObject(store, 'kontiki.io/clustersettings', 'cluster')).routed,
    diskPressure: () => node.api.diskPressure?.(),
    callAgent:
      counters && (async ({ path, body }) => (path === evidencePath ? evidence(JSON.parse(String(body))) : countersAt(path))),
    probePort: async () => undefined,
    usage: async () => ({ items: [], missing: [] }),
    namespacedResources: () => api.kinds().map((kind) => ({ ...kind, version: kind.versions[0].name, resource: kind.plural })),
    clock,
  });

  const search = () => listProblems(explain, api, signal);
  const explainAlert = (alert: Alert, evidence?: readonly string[]) =>
    explained(alert, (query) => explain({ query, client: api.client(), signal }), evidence);

  /** Bypasses the API, which would reset the object's status and age. */
  async function put(...[{ group, version, resource, kind }, given]: Stored): Promise<void> {
    const metadata = { creationTimestamp: ago(3_600), ...(given as KubeObject).metadata };
    const key = ['/registry', group || 'core', resource, metadata.namespace, metadata.name].filter(Boolean).join('/');
    const value = encodeObject({ ...given, apiVersion: group ? `${group}/${version}` : version, kind, metadata });
    await store.write({ conditions: [], operations: [{ type: 'put', key, value }] });
  }

  for (const [name, namespace] of Object.entries(homes)) {
    const roleRef = { apiGroup: r.rbacGroup, kind: 'ClusterRole', name: 'cluster-admin' };
    await put(r.namespaces, { metadata: { name: namespace } });
    await put(r.roleBindings, { metadata: { name, namespace }, roleRef, subjects: [{ kind: 'User', name }] });
  }
  for (const object of objects) await put(...object);

  return {
    node,
    record,
    put,
    store,
    clock,
    [Symbol.asyncDispose]: server.close,

    async why<T = ClusterResponse>(viewer: Viewer = 'administrator', of = 'cluster', namespace = 'shop'): Promise<T> {
      const client = api.client(viewer === 'administrator' ? undefined : { name: viewer, groups: ['system:authenticated'] });
      return (await explain({ query: new URLSearchParams({ of, namespace }), client, signal })) as T;
    },

    /** What `status`, `doctor` and `alert list` get. */
    problems: () => problemsForNodes(explain, api, signal),

    /** Two of the leader's rounds, an hour apart. */
    async fireAlerts(): Promise<void> {
      const tracker = new AlertTracker();
      const round = async () => finder.byArea(await search());
      const first = tracker.after(record.alerts, await round(), { wallMs: nowMs - 3_600_000, monotonicMs: 0 });
      const second = tracker.after(first, await round(), { wallMs: nowMs, monotonicMs: 3_600_000 });
      record.alerts = [];
      for (const alert of second) record.alerts.push(await explainAlert(alert));
    },

    /** Runs the leader's rounds as `clock` advances. `sent` is what the receiver gets. */
    lead(hasReceiver = true) {
      const sent: Alert[] = [];
      const receiver = { name: 'webhook', send: async (alerts: readonly Alert[]) => void sent.push(...alerts) };
      const health = new LoopHealth('checks', silentLogger);
      const checks = new AlertChecks({ problems: finder, search, hasReceivers: () => hasReceiver, health, clock });
      const leader = new AlertReconciler({
        ...{ nodeName: 'a', store, clock, logger: silentLogger, explain: explainAlert },
        leads: async () => true,
        check: (signal) => checks.run(signal),
        receivers: () => (hasReceiver ? [receiver] : []),
      });

      node.alerts = () => alertsIn(store);
      leader.start();
      return { sent, [Symbol.asyncDispose]: () => leader.stop() };
    },

    async alerts(viewer: Viewer = 'administrator') {
      const response = await server.request(alertsPath, {
        headers: viewer === 'administrator' ? {} : { 'impersonate-user': viewer },
      });
      return response.json<ActiveAlertList>().items;
    },

    loseQuorum(): void {
      loss = { nodeName: 'a', sinceMs: nowMs, lastContactMs: nowMs, unreachable: ['b', 'c'] };
      store.barrier = () => Promise.reject(new Error('no quorum'));
    },
  };
}
