/** Connects `kontiki why` and its what-if requests (src/why) to this node. */

import { readCatalog } from '../api/imported-images/catalog-store.ts';
import { isDisabled } from '../api/objects/disabled-built-ins.ts';
import { storedList, storedObject } from '../api/objects/lookups.ts';
import { storedHostUses } from '../api/objects/stored-hosts.ts';
import type { User } from '../api/requests/user.ts';
import type { Api } from '../api/types.ts';
import { alertsIn } from '../cluster/alerts/index.ts';
import type { MemberAdministration } from '../cluster/membership/administration.ts';
import type { PartContext } from '../cluster/part.ts';
import { failingLoopsIn, nodeProblems, type ProblemFinder, storedOrder } from '../cluster/problems/index.ts';
import type { QuorumMonitor } from '../cluster/quorum/node.ts';
import type { SettingsWatcher } from '../cluster/settings/node.ts';
import type { DecisionJournal } from '../cluster/state/decision-journal.ts';
import type { Encryption } from '../cluster/state/encryption.ts';
import { usualDeadAfterMs } from '../gossip/failure-detector.ts';
import { fencedAfterMs } from '../gossip/lease.ts';
import { familyOf } from '../lib/net/addresses.ts';
import { timeoutSignal } from '../lib/time/clock.ts';
import type { Node } from '../machinery/kinds/types.ts';
import type { Manifest } from '../machinery/manifests/reading.ts';
import { AddressPool } from '../machinery/network/address-pool.ts';
import type { NodeHealth } from '../machinery/nodes/node-health.ts';
import { isReady } from '../machinery/objects/conditions.ts';
import { subjectAccessReviews } from '../machinery/resources/resources.ts';
import { badRequest } from '../machinery/values/status.ts';
import type { Store } from '../store/index.ts';
import { NodeFailures } from '../what-if/failures.ts';
import { whatIf } from '../what-if/what-if.ts';
import { whatIfApplied } from '../what-if/what-if-applied.ts';
import { explainer } from '../why/index.ts';
import { listed } from './leader/run-controllers.ts';

interface Needs {
  local: Store;
  encryption: Pick<Encryption, 'store'>;
  quorum: QuorumMonitor;
  shared: SettingsWatcher;
  journal: DecisionJournal;
  later: { api: Api; administration: MemberAdministration; problems: ProblemFinder; health: NodeHealth };
}

const agentTimeoutMs = 5_000;
const lookupTimeoutMs = 2_000;

export function whyPart(node: PartContext & Needs) {
  const { local, encryption, quorum, shared, journal, later, host, clock, logger } = node;
  const options = {
    client: () => later.api.client(),
    voters: async () =>
      (await later.administration.list())
        .filter(({ role }) => role === 'leader' || role === 'voter')
        .map(({ name, verdict }) => ({ name, lives: verdict === 'alive' })),
    async allowedSysctls(nodeName: string) {
      const response = await later.api.callAgent({ nodeName, path: '/configz', timeoutMs: agentTimeoutMs });
      return (response as { kubeletconfig: { allowedUnsafeSysctls?: string[] } }).kubeletconfig.allowedUnsafeSysctls ?? [];
    },
    resources: () => listed(later.api.kinds()),
    usedBy: (...requested: Parameters<Api['usedBy']>) => later.api.usedBy(...requested),
    get defaultSpread() {
      return shared.now.scheduler.defaultSpread;
    },
    clock,
    random: host.random,
    logger,
    deadAfterMs: usualDeadAfterMs,
    fencedAfterMs: fencedAfterMs - usualDeadAfterMs,
  };
  const applied = whatIfApplied(options);
  const failures = new NodeFailures(options);
  return {
    storedAlerts: () => alertsIn(local),
    explain: explainer({
      findProblems: (scope, sources) => later.problems.list(scope, sources),
      decisions: () => journal.read(),
      quorumLoss: () => quorum.check(),
      probePort: host.network.probe,
      callAgent: (request) => later.api.callAgent(request),
      readyNodes: () =>
        storedList<Node>(encryption.store.local, 'core/nodes').flatMap((node) => (isReady(node) ? node.metadata.name : [])),
      storedNode: (name) => storedObject<Node>(encryption.store.local, 'core/nodes', name),
      namespaceUid: (name) => storedObject(encryption.store.local, 'core/namespaces', name)?.metadata.uid,
      importedImages: (namespace) => readCatalog(encryption.store.local, namespace).versions,
      isDisabled: (name) => isDisabled(encryption.store.local, name),
      isInPool: (ip) => new AddressPool(shared.now.loadBalancer.addresses).has(ip),
      routedAddresses: () => shared.external.routed,
      diskPressure: () => later.api.diskPressure?.(),
      async isAllowed(spec, signal) {
        const review = await later.api.client().create(subjectAccessReviews, { metadata: {}, spec }, { signal });
        return review.status?.allowed ?? false;
      },
      retainedLogs: (signal) => later.api.retainedLogs(signal),
      usage: (query, signal) => later.api.usage(query, signal),
      failures: () => failures.check(),
      nodeProblems: () => nodeProblems(alertsIn(local)),
      failingLoops: () => failingLoopsIn(encryption.store.local, later.health),
      orderOf: (secret) => storedOrder(encryption.store.local, secret),
      listAll: ({ group, resource }) => storedList(encryption.store.local, `${group || 'core'}/${resource}`),
      async resolve(name, signal) {
        // A name without a response has no address to judge.
        const found = await host.network.resolve(name, timeoutSignal(clock, lookupTimeoutMs, signal)).catch(() => undefined);
        return found?.filter((ip) => familyOf(ip) === 'IPv4');
      },
      hostUses: () => storedHostUses(encryption.store.local),
      namespacedResources: () => options.resources().filter(({ namespaced }) => namespaced),
      clock,
    }),
    whatIf: whatIf(options),
    whatIfApplied: (requested: unknown, signal: AbortSignal, user: User) =>
      applied({
        ...requestedManifests(requested),
        copy: (until) => later.api.openSandbox(until, user),
        userName: user.name,
        signal,
      }),
  };
}

/** Parses the request body. StatusError 400 if it is invalid. */
function requestedManifests(requested: unknown): { namespace: string; manifests: readonly Manifest[]; isImport: boolean } {
  const { namespace = 'default', manifests, isImport } = (requested ?? {}) as Record<string, unknown>;
  const isManifest = (one: Partial<Manifest> | null) =>
    typeof one?.file === 'string' &&
    typeof one.line === 'number' &&
    typeof one.object?.kind === 'string' &&
    !!one.object.metadata;
  if (typeof namespace !== 'string' || !Array.isArray(manifests) || !manifests.every(isManifest)) {
    throw badRequest('the request body must contain manifests, each with object, file and line');
  }
  return { namespace, manifests, isImport: isImport === true };
}
