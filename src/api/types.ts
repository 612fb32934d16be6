/** The interfaces of the API endpoint: what it needs from the node that runs it, and what it offers. */

import type { Socket } from 'node:net';
import type { MessagePort, Worker } from 'node:worker_threads';
import type { HistorySource } from '../history/source.ts';
import type { Logger } from '../lib/logging/logger.ts';
import type { CrashGuard } from '../lib/process/crash-guard.ts';
import type { ThreadRpc } from '../lib/process/thread-rpc.ts';
import type { WatchedPart } from '../lib/process/watchdog.ts';
import type { Random } from '../lib/random.ts';
import type { Clock } from '../lib/time/clock.ts';
import type { TlsFiles } from '../machinery/access/credentials.ts';
import type { Client } from '../machinery/client/client.ts';
import type { FiringAlert } from '../machinery/diagnosis/active-alerts.ts';
import type { RecordDecision } from '../machinery/diagnosis/decisions.ts';
import type { ValidatingAdmissionPolicy } from '../machinery/kinds/kind-types.ts';
import type { UsageResponse } from '../machinery/metrics/usage.ts';
import type { NodeHealth } from '../machinery/nodes/node-health.ts';
import type { DataObject, UsedBy } from '../machinery/objects/data-reports.ts';
import type { RetainedLogs } from '../machinery/pods/retained-logs.ts';
import type { DeletableResources } from '../machinery/resources/extension-resources.ts';
import type { KindDefinition } from '../machinery/resources/kind.ts';
import type { AddressProblem } from '../machinery/settings/address-problem.ts';
import type { OpenIdSettings } from '../machinery/settings/open-id.ts';
import type { ClusterStore, StoreReader } from '../store/types.ts';
import type { CertificateRegistry, CompromisedSince } from './access/certificates/registry.ts';
import type { IssuedTokens } from './access/issued/issued-tokens.ts';
import type { ExpressionWarning } from './admission-policy/type-checking.ts';
import type { ExtensionRequest, FrontProxyFiles } from './aggregation/extension-servers.ts';
import type { AuditOptions } from './audit/audit.ts';
import type { AuditRecord } from './audit/entries.ts';
import type { AuditRecorder } from './audit/recorder.ts';
import type { ConversionClient } from './custom-resources/conversion.ts';
import type { ForwardedClient, ListenOptions, MemberCaller } from './http/connections.ts';
import type { OwnPaths } from './requests/types.ts';
import type { User } from './requests/user.ts';
import type { AgentConnector } from './streams/agent-link.ts';
import type { AgentQuery } from './upstream/agents.ts';
import type { NamespaceSizes } from './writes/namespace-sizes.ts';
import type { StateBudget } from './writes/state-budget.ts';

/** Responds to a `kontiki why` query from what the caller's client may see. Rejects with StatusError. */
export type Explain<HttpResponse = object> = (request: {
  query: URLSearchParams;
  client: Client;
  /** Undefined if the daemon itself is the caller. */
  userName?: string;
  signal: AbortSignal;
}) => Promise<HttpResponse>;

export interface ApiOptions extends StateBudget {
  store: ClusterStore;
  /** This peer's state without decryption, for measuring it. Default: `store.local`. */
  undecrypted?: StoreReader;
  kinds: KindDefinition[];
  agents: AgentConnector;
  nodeHealth: NodeHealth;
  /** Since when a CA key may be compromised. Default: none is. */
  lostSinceMs?: CompromisedSince;
  /** Default: no policy, webhook or CRD is ever skipped. */
  crashGuard?: CrashGuard;
  /** Whether a node is a cluster member. Default: all are. */
  isMember?: (nodeName: string) => boolean;
  /** The reason why no new objects can be stored now, for example full disks; undefined when they can. */
  diskPressure?: () => string | undefined;
  /** Why an IP address cannot be the API's virtual IP. Default: no check. */
  addressProblem?: (address: string) => Promise<AddressProblem | undefined>;
  /** During an upgrade: why the previous version refuses this spec of ClusterSettings. Default: no check. */
  previousRefusal?: (spec: object) => Promise<string | undefined>;
  record?: RecordDecision;
  /** Serves `explainPath`. Default: not served. */
  explain?: Explain;
  /** Additional non-resource endpoints of this node. Default: only the API's own. */
  own?: OwnPaths;
  /** Default: alerts are not served. */
  alerts?: () => Promise<FiringAlert[]>;
  /** Default: history is not served. */
  history?: HistorySource | undefined;
  /** Daemon components included in the health checks. Default: none. */
  parts?: () => readonly WatchedPart[];
  /** The metrics of the daemon's other threads, in Prometheus' text format. Default: none. */
  threadMetrics?: () => Promise<string>;
  clock: Clock;
  random: Random;
  logger: Logger;
  /** For example 10.43.0.0/16. */
  serviceCidr: string;
  /** Inclusive. */
  nodePortRange: { from: number; to: number };
  /** Total concurrency of all priority levels. Default: `requestSeats` in index.ts. */
  requestSeats?: number;
  /** Converts custom resources between versions. Default: the webhooks in their CRDs. */
  conversion?: ConversionClient;
  audit?: AuditOptions | undefined;
  /** Default: nothing is recorded, and `kontiki audit` is not served. */
  auditRecord?: AuditRecord;
  /** The OIDC provider, until `signInWith` replaces it. Default: none. */
  openId?: OpenIdSettings | undefined;
  /** Without it, extension API servers are called without a client certificate. */
  frontProxy?: FrontProxyFiles;
}

/** The whole API over a copy of the current state, for trying out changes. Nothing is persisted. */
export interface WhatIfSandbox {
  /** Has the caller's permissions. */
  readonly caller: Client;
  readonly system: Client;
  kinds(): readonly KindDefinition[];
  /** Stops the watches on the copy. */
  close(): void;
}

export interface Api {
  /** Client certificates of users and programs. */
  readonly certificates: CertificateRegistry;
  /** The tokens that users have made. */
  readonly issuedTokens: IssuedTokens;
  /** Ends a user's dashboard sessions, and returns their number. */
  endSessions(name: string, signal: AbortSignal): Promise<number>;
  /** For the calls of the control socket. */
  readonly recorder: AuditRecorder | undefined;
  readonly sizes: NamespaceSizes;
  readonly diskPressure?: ApiOptions['diskPressure'];
  /** Acts as `user`, by default the system user (group system:masters). The history also records `program`. */
  client(user?: User, program?: string): Client;
  /** Copies the current state for `user`, by default the system user. */
  openSandbox(signal: AbortSignal, user?: User): Promise<WhatIfSandbox>;
  /** Serves internal clients on another thread, as the system user: see src/api/clients/thread-service.ts. */
  serveThread(port: MessagePort | Worker, calls: Record<string, (argument: never) => unknown>, signal: AbortSignal): ThreadRpc;
  /** All served kinds, including custom ones. */
  kinds(): readonly KindDefinition[];
  /** Calls `listener` when the kinds change. Returns the function that stops it. */
  onKinds(listener: () => void): () => void;
  /** Serves HTTPS with HTTP/2 and 1.1. Returns the port. */
  listen(options: ListenOptions): Promise<number>;
  /** Also serves on an IP address that this node holds temporarily: see Listeners.serveAt. */
  serveAt(address: string): Promise<() => void>;
  /** Replaces the certificate for new connections. */
  renewTls(tls: TlsFiles): void;
  /** Replaces the OIDC provider. Undefined disables OIDC. */
  signInWith(settings: OpenIdSettings | undefined): void;
  /** Serves plain HTTP/1.1 on a Unix socket (mode 0600); every request has the given user. */
  listenSocket(path: string, user: User): Promise<void>;
  /** Serves a connection over which another member relays requests, by HTTP/1.1 or HTTP/2 without TLS. */
  takeMember(socket: Socket, caller: MemberCaller): void;
  /** Serves a raw client connection forwarded by another member. Rejects when there is no certificate for it. */
  takeClient(socket: Socket, client: ForwardedClient): Promise<void>;
  /** Creates the objects that clients expect, such as namespaces and the kubernetes service. Idempotent; the leader runs it. */
  bootstrap(signal: AbortSignal): Promise<void>;
  /** Type-checks a policy's expressions against the current kinds. */
  policyWarnings(policy: ValidatingAdmissionPolicy): ExpressionWarning[];
  /** Checks extension API servers (APIService) until the signal ends it. The leader runs it. */
  runAggregator(signal: AbortSignal): Promise<void>;
  /** Keeps imported images on enough nodes until the signal ends it. The leader runs it. */
  replicateImages(signal: AbortSignal): Promise<void>;
  /** Sends a GET as the system user to a group's extension API server: see Aggregator.read. */
  readExtension(request: { group: string; path: string }): Promise<unknown>;
  /** For the namespace controller, as the system user: see Aggregator. */
  extensionServers: {
    deletableResources(): Promise<DeletableResources>;
    send(request: ExtensionRequest): Promise<{ code: number; text: string }>;
  };
  /** Calls a node agent's HTTP server and returns its JSON. Rejects with StatusError. */
  callAgent(requested: AgentQuery): Promise<unknown>;
  /** Queries `usagePath` as the system user. */
  usage(query: URLSearchParams, signal: AbortSignal): Promise<UsageResponse>;
  /** The objects that refer to a ConfigMap or a Secret, as far as `client` may list them. */
  usedBy(object: DataObject, client: Client, signal: AbortSignal): Promise<UsedBy>;
  /** Reads the logs of deleted pods as the system user. */
  retainedLogs(signal: AbortSignal): RetainedLogs;
  /** Signs service account tokens with a new key from now on. Tokens of the most recent older keys stay valid. */
  rotateServiceAccountKeys(signal: AbortSignal): Promise<void>;
  /** Stops listening, ends watches and streams. */
  close(): Promise<void>;
}

/** Relays a worker agent's requests to a control-plane node. */
export interface Relay extends Pick<Api, 'listenSocket' | 'close'> {}

export interface RelayOptions {
  /** Connects to a control-plane node's API. Rejects, having sent nothing, when there is none. */
  connect(signal: AbortSignal): Promise<Socket>;
  clock: Clock;
  logger: Logger;
}
