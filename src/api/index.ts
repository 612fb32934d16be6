/** Composes the API endpoint of a peer from the registry, the internal clients and the listeners. */

import { noCrashGuard } from '../lib/process/crash-guard.ts';
import { auditPath } from '../machinery/access/audit-report.ts';
import { alertsPath } from '../machinery/diagnosis/active-alerts.ts';
import { pacerOf } from '../machinery/manifests/pacer.ts';
import { mergeEditPath, parseManifestsPath } from '../machinery/manifests/pasted.ts';
import { logSearchPath } from '../machinery/pods/log-search.ts';
import { serviceUnavailable } from '../machinery/values/status.ts';
import { volumesPath } from '../machinery/volumes/volume-report.ts';
import { Authenticator } from './access/authentication.ts';
import { ExpiryNotices } from './access/certificates/expiry.ts';
import { CertificateGuard } from './access/certificates/guard.ts';
import { CertificateRegistry } from './access/certificates/registry.ts';
import { TokenGuard } from './access/issued/guard.ts';
import { sessionSecret } from './access/page-request.ts';
import { rbacAuthorizer } from './access/rbac/authorizer.ts';
import { PodReferences } from './access/rbac/pod-references.ts';
import { RoleIndex } from './access/rbac/role-index.ts';
import { SessionUsers } from './access/session-users.ts';
import { OpenIdProvider } from './access/tokens/open-id-provider.ts';
import { DashboardSessions } from './access/tokens/page-sessions.ts';
import { ServiceAccountTokens } from './access/tokens/service-account-tokens.ts';
import { SigningKeys } from './access/tokens/signing-keys.ts';
import { AdmissionChain, standardPlugins } from './admission/index.ts';
import { sharedAddress } from './admission/settings/shared-address.ts';
import { upgradeSettings } from './admission/settings/upgrade-settings.ts';
import { BoundPolicies } from './admission-policy/bound-policies.ts';
import { mutatingAdmissionPolicy } from './admission-policy/mutating-plugin.ts';
import { typeWarnings } from './admission-policy/type-checking.ts';
import { validatingAdmissionPolicy } from './admission-policy/validating-plugin.ts';
import { Aggregator } from './aggregation/aggregator.ts';
import { AuditRecorder } from './audit/recorder.ts';
import { bootstrapCluster } from './bootstrap.ts';
import { InternalRequests } from './clients/internal-requests.ts';
import { LocalClient } from './clients/local-client.ts';
import { serveThread } from './clients/thread-service.ts';
import { alertsRoute } from './computed/alert-queries.ts';
import { dataRoutes } from './computed/data-queries.ts';
import { LiveQueries } from './computed/live-queries.ts';
import { logSearchQueries } from './computed/log-search-queries.ts';
import { mergedEdit, pastedObjects } from './computed/pasted-manifests.ts';
import { removedNodes } from './computed/removed-nodes.ts';
import { RetainedLogQueries } from './computed/retained-log-queries.ts';
import { usageQueries } from './computed/usage-queries.ts';
import { usedBy } from './computed/used-by.ts';
import { volumesRoute } from './computed/volume-queries.ts';
import { webhookConversion } from './custom-resources/conversion.ts';
import { DefinedKinds } from './custom-resources/definitions.ts';
import { FlowControl } from './flow-control/flow-control.ts';
import { helmChartAccess } from './helm-chart-access.ts';
import { auditRoute } from './history/audit-route.ts';
import { planning } from './history/planning.ts';
import { PointInTimeRequests, pointInTimeRoot } from './history/point-in-time-requests.ts';
import { isRestored } from './history/restore-records.ts';
import { RestoreRuns } from './history/restore-runs.ts';
import { historyRoutes } from './history/routes.ts';
import { trashReader } from './history/trashed-volumes.ts';
import { Discovery } from './http/discovery.ts';
import { FixedPaths } from './http/fixed-paths.ts';
import { RequestHandler } from './http/handler.ts';
import { programOf } from './http/options.ts';
import { ResourceHandler } from './http/resource-handler.ts';
import { Listeners } from './http/server.ts';
import { handleUpgrade } from './http/upgrades.ts';
import { BlobNodes } from './imported-images/blob-nodes.ts';
import { replicateImages } from './imported-images/replication.ts';
import { importedImageRoutes } from './imported-images/routes.ts';
import { isDisabled } from './objects/disabled-built-ins.ts';
import { KindTable } from './objects/kind-table.ts';
import { precomputeOutlines } from './objects/outlines.ts';
import { namespaceKey } from './objects/stored-objects.ts';
import { ownNamespaces } from './page/own-namespaces.ts';
import { Dashboard } from './page/page.ts';
import { ProviderSignIn } from './page/provider-sign-in.ts';
import { SignIn } from './page/sign-in.ts';
import { privilegedInputs } from './privileged-inputs.ts';
import { Registry } from './registry.ts';
import { explainPath, usagePath } from './requests/authorization.ts';
import { Exchange } from './requests/exchange.ts';
import { revisionHeader, revisionPath } from './requests/relayed-write.ts';
import { joinedPaths, type OwnPath } from './requests/types.ts';
import { systemUser, type User } from './requests/user.ts';
import type { Api, ApiOptions, Explain } from './types.ts';
import { callAgent } from './upstream/agents.ts';
import { Upstreams } from './upstream/upstream.ts';
import { createWebhooks } from './webhooks/index.ts';
import { whatIfSandboxes } from './what-if-sandbox.ts';
import { NamespaceSizes } from './writes/namespace-sizes.ts';
import { ServiceClaims } from './writes/services/address-claims.ts';
import { isUnclaimedCrd } from './writes/unclaimed-definitions.ts';

export { createRelay } from './relay/relay.ts';

import { refusalRecorder } from './access/refused-requests.ts';

/**
 * Total seats of all priority levels. Kubernetes has 600, for many threads. Here one thread serves them, so each new request
 * waits for a share of all running ones.
 */
const requestSeats = 300;

/** Throws ApiError 'BadCidr' or 'DuplicateKind' for invalid options. */
export function createApi(options: ApiOptions): Api {
  const { store, agents, clock, random, logger, nodeHealth, diskPressure, serviceCidr, nodePortRange, record, explain } = options;
  const { crashGuard = noCrashGuard } = options;
  const table = new KindTable(options.kinds);
  const claims = new ServiceClaims({ store, clock, random, serviceCidr, nodePortRange });
  const roles = new RoleIndex(store.local);
  const references = new PodReferences(store.local);
  const authorizer = rbacAuthorizer(roles, references);
  const keys = new SigningKeys(store);
  const tokens = new ServiceAccountTokens({ keys, store, clock, random, isMember: options.isMember });
  const certificates = new CertificateRegistry({ store, clock, lostSinceMs: options.lostSinceMs });
  const access = { authorizer, roles, isRevoked: (user: User) => certificates.refuses(user) || tokens.issued.refuses(user) };
  /** Ends watches and streams. */
  const closing = new AbortController();
  /** Stops the dependencies of requests. */
  const closed = new AbortController();
  const upstreams = new Upstreams({ agents, clock, closing: closed.signal });
  const hooks = createWebhooks({ store, clock, random, logger, upstreams, authorizer, crashGuard });
  const conversion = options.conversion ?? webhookConversion(hooks.convert);
  const defined = new DefinedKinds({
    store: store.local,
    table,
    logger,
    clock,
    conversion,
    crashGuard,
    isUnclaimed: isUnclaimedCrd,
  });
  const policies = new BoundPolicies(store.local, crashGuard);
  const admission = new AdmissionChain(
    standardPlugins([
      helmChartAccess,
      privilegedInputs,
      ...(options.addressProblem ? [sharedAddress(options.addressProblem)] : []),
      ...(options.previousRefusal ? [upgradeSettings(options.previousRefusal)] : []),
      mutatingAdmissionPolicy(policies),
      ...hooks.mutating,
      validatingAdmissionPolicy(policies),
      ...hooks.validating,
    ]),
  );
  const openId = new OpenIdProvider(options.openId, { upstreams, clock, logger });
  const sizes = new NamespaceSizes(options.undecrypted ?? store.local);
  const registry = new Registry({
    store,
    table,
    clock,
    random,
    nodeHealth,
    diskPressure,
    stateUsage: options.stateUsage,
    sizes,
    claims,
    access,
    tokens,
    openId,
    admission,
    upstreams,
    record,
    podsByNode: references.pods,
  });
  precomputeOutlines({ store: store.local, turns: registry.context.turns, logger }, closing.signal);
  const { auditRecord } = options;
  const recorder = auditRecord && new AuditRecorder({ record: auditRecord, store: store.local, clock, programOf });
  const reads = recorder?.observing(authorizer) ?? authorizer;
  const client = (user = systemUser, program = '') => new LocalClient(registry, reads, user, { program });
  const openSandbox = whatIfSandboxes({ ...options, registry, kinds: options.kinds, hooks, conversion, recorder });
  const resources = new ResourceHandler({ registry, agents, upstreams, logger });
  const aggregator = new Aggregator({
    store,
    local: store.local,
    table,
    upstreams,
    clock,
    random,
    frontProxy: options.frontProxy,
    logger: logger.child({ part: 'aggregator' }),
  });
  const flowControl = new FlowControl({ store: store.local, clock, seats: options.requestSeats ?? requestSeats });
  const fixed = new FixedPaths({
    flowControl,
    store,
    table,
    discovery: new Discovery(table, aggregator),
    keys,
    aggregator,
    parts: options.parts ?? (() => []),
    threadMetrics: options.threadMetrics ?? (async () => ''),
  });
  const { history: source, kinds, audit } = options;
  const present = {
    flowControl,
    kinds,
    authorizer,
    roles,
    keys,
    tokens,
    agents,
    upstreams,
    conversion,
    audit,
    recorder,
    serviceCidr,
    nodePortRange,
  };
  const pointInTime =
    source &&
    new PointInTimeRequests(source, { ...present, present: store.local, clock, random, logger, closing: closing.signal });
  const history = source && { source, table, store, authorizer, reads, clock, readTrash: trashReader(upstreams) };
  const restorations =
    history &&
    new RestoreRuns({
      store,
      clock,
      logger,
      isRevoked: access.isRevoked,
      planning: (user, query, signal) => planning(history, user, query, signal),
      serve: (exchange, authenticate) => void handler.handle(exchange, authenticate),
    });
  const agentSources = { authorizer, upstreams, client: client(), clock };
  const usage = usageQueries(agentSources);
  const logSources = { ...agentSources, isRestored: (uid: string) => isRestored(store.local, uid) };
  const retainedLogs = new RetainedLogQueries(logSources);
  const whyPath = (explain: Explain): OwnPath => {
    const responder = (user: User, query: URLSearchParams) => {
      const holding = new LocalClient(registry, reads, user, { holds: true });
      return (signal: AbortSignal) => explain({ query, client: holding, userName: user.name, signal });
    };
    const liveQueries = new LiveQueries({ store: store.local, clock, responder });
    return {
      get: (user, query, signal) => explain({ query, client: client(user), userName: user.name, signal }),
      follow: (...requested) => liveQueries.follow(...requested),
    };
  };
  const images = { store, nodes: new BlobNodes(store, upstreams, logger), clock, logger };
  const handler = new RequestHandler({
    table,
    store,
    authorizer,
    resources,
    fixed,
    aggregator,
    upstreams,
    audit,
    recorder,
    clock,
    logger,
    closing: closing.signal,
    flowControl,
    own: joinedPaths([
      new Map<string, OwnPath>([[usagePath, { get: usage }], ...(explain ? [[explainPath, whyPath(explain)] as const] : [])]),
      new Map<string, OwnPath>([
        [volumesPath, volumesRoute(client)],
        [
          parseManifestsPath,
          { takesBytes: true, post: (text, signal) => pastedObjects(text as Buffer, table, pacerOf(clock, signal)) },
        ],
        [mergeEditPath, { post: (edit, signal) => mergedEdit(edit, table, pacerOf(clock, signal)) }],
      ]),
      dataRoutes(client, table),
      retainedLogs.routes(),
      new Map([[logSearchPath, { get: logSearchQueries(logSources, removedNodes(source, clock, logger)) }]]),
      options.alerts && new Map([[alertsPath, alertsRoute(authorizer, options.alerts)]]),
      history && historyRoutes(history),
      auditRecord &&
        new Map([[auditPath, auditRoute({ record: auditRecord, history: source, table, store: store.local, authorizer })]]),
      restorations?.own,
      importedImageRoutes(images, authorizer),
      options.own,
    ]),
    onRefused: record && refusalRecorder(record, clock),
    notices: new ExpiryNotices(clock),
  });
  const sessions = new DashboardSessions({ store, clock });
  const authenticator = new Authenticator(tokens, { store, clock, openId }, new SessionUsers(sessions, openId));
  const page = new Dashboard({
    store,
    provider: new ProviderSignIn({ provider: openId, sessions, authenticator, recorder }),
    signIn: new SignIn({
      sessions,
      authenticator,
      recorder,
      store,
      clock,
      ownNamespaces: (user) => ownNamespaces(roles, authorizer, user),
    }),
  });
  const guard = new CertificateGuard({ registry: certificates, logger });
  const tokenGuard = new TokenGuard(store.local);
  const upgrades = { handler, registry, resources, agents, upstreams, aggregator, logger, closing: closing.signal };
  const listeners = new Listeners({
    service: {
      userOf: (request, socket, signal) => authenticator.userOf(request, socket, signal),
      admit: (user, connection, lifetime, signal) => guard.admit(user, connection, lifetime, signal),
      admitToken: (user, request) => tokenGuard.admit(user, request),
      inTurn: (begin, fromMember) => handler.inTurn(begin, fromMember),
      request(request, response, authenticate, fromMember) {
        if (fromMember && request.url === revisionPath) response.writeHead(204, { [revisionHeader]: store.revision }).end();
        else if (pointInTime && request.url?.startsWith(pointInTimeRoot))
          void pointInTime.handle(request, response, authenticate);
        else {
          const exchange = new Exchange(request, response);
          const secret = request.headers.cookie && sessionSecret(request, sessions.cookieName);
          if (secret && (exchange.query.has('watch') || exchange.query.has('follow')))
            sessions.closeWithSession(secret, response);
          if (page.takes(exchange) && !isDisabled(store.local, 'dashboard'))
            void handler.handlePage(exchange, () => page.serve(exchange, authenticate));
          else void handler.handle(exchange, authenticate, fromMember);
        }
      },
      upgrade(upgrade, authenticate) {
        const secret = sessionSecret(upgrade.request, sessions.cookieName);
        if (secret !== undefined) sessions.closeWithSession(secret, upgrade.socket);
        void handleUpgrade(upgrades, upgrade, authenticate);
      },
    },
    logger,
  });
  return {
    certificates,
    issuedTokens: tokens.issued,
    endSessions: (name, signal) => sessions.endAll(name, signal),
    recorder,
    sizes,
    diskPressure,
    client,
    openSandbox,
    serveThread: (port, calls, signal) =>
      serveThread((user) => new InternalRequests(registry, authorizer, user), port, calls, signal),
    kinds: () => table.kinds,
    onKinds: (listener) => table.onChange(listener),
    listen: (listen) => listeners.listenTls(listen),
    serveAt: (address) => listeners.serveAt(address),
    renewTls: (tls) => listeners.renewTls(tls),
    signInWith: (settings) => openId.use(settings),
    listenSocket: (path, user) => listeners.listenSocket(path, user),
    takeMember: (socket, caller) => listeners.takeMember(socket, caller),
    takeClient: (socket, client) => listeners.takeClient(socket, client),
    async bootstrap(signal) {
      await keys.ensure(signal);
      // A cluster without namespaces is not in use yet.
      const isNew = store.local.list(namespaceKey(''), { limit: 1 }).records.length === 0;
      const first = new LocalClient(registry, authorizer, systemUser, { atOnce: isNew });
      await bootstrapCluster(first, claims, signal);
      if (isNew) await aggregator.showGroups(first, signal);
    },
    policyWarnings: (policy) => policies.workOnStored(policy, () => typeWarnings(policy.spec ?? {}, table)),
    runAggregator: (signal) => aggregator.run(client(), signal),
    replicateImages: (signal) => replicateImages(images, signal),
    readExtension: (request) => aggregator.read(request, systemUser),
    extensionServers: {
      deletableResources: () => aggregator.deletableResources(),
      send: (request) => aggregator.send(request, systemUser),
    },
    callAgent: (requested) => callAgent(upstreams, requested),
    usage: (query, signal) => usage(systemUser, query, signal),
    usedBy: (object, caller, signal) => usedBy(object, caller, table, signal),
    retainedLogs: (signal) => retainedLogs.ofPresentNamespaces(systemUser, signal),
    rotateServiceAccountKeys: (signal) => keys.rotate(signal),
    async close() {
      const reason = serviceUnavailable('the server is shutting down');
      closing.abort(reason);
      await Promise.all([restorations?.close(), listeners.close()]);
      closed.abort(reason);
      pointInTime?.close();
      roles.close();
      sizes.close();
      certificates.close();
      tokenGuard.close();
      defined.close();
      references.close();
      hooks.close();
      policies.close();
      aggregator.close();
      flowControl.close();
    },
  };
}
