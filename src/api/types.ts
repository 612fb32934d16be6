/** The interfaces of the API endpoint: what it needs from the node that runs it, and what it offers. */
import type { Socket } from 'node:net';
import type { MessagePort, Worker } from 'node:worker_threads';
import type { HistorySource } from '../history/source.ts';
import type { Clock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';
import type { Random } from '../lib/random.ts';
import type { ThreadRpc } from '../lib/thread-rpc.ts';
import type { WatchedPart } from '../lib/watchdog.ts';
import type { TlsFiles } from '../machinery/access/credentials.ts';
import type { Client } from '../machinery/client/client.ts';
import type { RecordDecision } from '../machinery/decisions.ts';
import type { KindDefinition } from '../machinery/kind.ts';
import type { ValidatingAdmissionPolicy } from '../machinery/kind-types.ts';
import type { NodeHealth } from '../machinery/node-health.ts';
import type { AddressTrouble } from '../machinery/settings/address-trouble.ts';
import type { UsageAnswer } from '../machinery/usage.ts';
import type { ClusterStore } from '../store/types.ts';
import type { CertificateRegistry, LostSince } from './access/certificates/registry.ts';
import type { OpenIdSettings } from './access/tokens/open-id.ts';
import type { ExpressionWarning } from './admission-policy/type-checking.ts';
import type { FrontProxyFiles } from './aggregation/extension-servers.ts';
import type { AuditOptions } from './audit/audit.ts';
import type { ConversionClient } from './custom-resources/conversion.ts';
import type { ListenOptions, MemberCaller, PassedClient } from './http/connections.ts';
import type { OwnPaths } from './requests/types.ts';
import type { User } from './requests/user.ts';
import type { AgentConnector } from './streams/agent-link.ts';
import type { AgentQuestion } from './upstream/agents.ts';

/** Answers a question about the cluster (docs: `kontiki why`) from what the caller's client may see. StatusError when it cannot. */
export type Explain<Answer = object> = (asked: {
  query: URLSearchParams;
  client: Client;
  signal: AbortSignal;
}) => Promise<Answer>;

export interface ApiOptions {
  store: ClusterStore;
  kinds: KindDefinition[];
  agents: AgentConnector;
  nodeHealth: NodeHealth;
  /** Tells since when the keys of an authority are lost. Left out: none were. */
  lostSinceMs?: LostSince;
  /** Whether a machine is a member of the cluster. Left out: all are. */
  isMember?: (nodeName: string) => boolean;
  /** The reason why no new objects can be stored now, for example full disks; undefined when they can. */
  diskPressure?: () => string | undefined;
  /** What speaks against an address that the machines should share for the API. Left out: nothing. */
  addressTrouble?: (address: string) => Promise<AddressTrouble | undefined>;
  record?: RecordDecision;
  /** Answers `explainPath`. Left out: it is not served. */
  explain?: Explain;
  /** What people may ask of this machine, and read besides the objects. Left out: what the API itself knows. */
  own?: OwnPaths;
  /** The history of the state. Left out: it is not served. */
  history?: HistorySource | undefined;
  /** Parts of the daemon that the health checks include. Left out: none. */
  parts?: () => readonly WatchedPart[];
  clock: Clock;
  random: Random;
  logger: Logger;
  /** The range of services, for example 10.43.0.0/16. */
  serviceCidr: string;
  /** Inclusive. */
  nodePortRange: { from: number; to: number };
  /** How many requests go on at once; priority levels share them. Left out: see `requestSeats` in index.ts. */
  requestSeats?: number;
  /** Converts custom resources between versions. Left out: the webhooks in their definitions. */
  conversion?: ConversionClient;
  audit?: AuditOptions | undefined;
  /** An OpenID Connect provider whose tokens are accepted until `signInWith` names another. Left out: none. */
  openId?: OpenIdSettings | undefined;
  /** Left out: extension API servers are called without a client certificate. */
  frontProxy?: FrontProxyFiles;
}

/** A copy of the present state with the whole API before it, in which changes can be tried. Nothing of it is stored. */
export interface Supposition {
  /** Has the rights of whoever asks. */
  readonly caller: Client;
  readonly system: Client;
  /** All kinds that are served in it. */
  kinds(): readonly KindDefinition[];
  /** Ends what follows the copy. */
  close(): void;
}

export interface Api {
  /** The client certificates of people and programs. */
  readonly certificates: CertificateRegistry;
  /** Acts as `user`; by default as the system itself (group system:masters). The history names `program`, too. */
  client(user?: User, program?: string): Client;
  /** Copies the state as it is now, for `user`; by default for the system itself. */
  suppose(signal: AbortSignal, user?: User): Promise<Supposition>;
  /** Serves our own code on another thread, as the system: see src/api/clients/thread-service.ts. */
  serveThread(port: MessagePort | Worker, calls: Record<string, (argument: never) => unknown>, signal: AbortSignal): ThreadRpc;
  /** All kinds served now, including user-defined ones. */
  kinds(): readonly KindDefinition[];
  /** Calls `listener` when the kinds change. Returns the function that stops it. */
  onKinds(listener: () => void): () => void;
  /** Serves HTTPS with HTTP/2 and 1.1. Returns the port. */
  listen(options: ListenOptions): Promise<number>;
  /** Serves also at an address that this machine has for a while: see Listeners.serveAt. */
  serveAt(address: string): Promise<() => void>;
  /** Takes another certificate for new connections; open ones go on. */
  renewTls(tls: TlsFiles): void;
  /** Accepts the tokens of this OpenID Connect provider from now on, and of no other. Undefined: of none. */
  signInWith(settings: OpenIdSettings | undefined): void;
  /** Serves plain HTTP/1.1 on a Unix socket (mode 0600); every request has the given user. */
  listenSocket(path: string, user: User): Promise<void>;
  /** Serves a connection over which another member relays requests, by HTTP/1.1 or HTTP/2 without TLS. */
  takeMember(socket: Socket, caller: MemberCaller): void;
  /** Serves a client whose connection another member passes on, from its first byte. Rejects when there is no certificate for it. */
  takeClient(socket: Socket, client: PassedClient): Promise<void>;
  /** Creates the objects that clients expect, such as namespaces and the kubernetes service. Idempotent; the leader runs it. */
  bootstrap(signal: AbortSignal): Promise<void>;
  /** What is wrong with a policy's expressions, checked against the present kinds. */
  policyWarnings(policy: ValidatingAdmissionPolicy): ExpressionWarning[];
  /** Checks extension API servers (APIService) until the signal ends it. The leader runs it. */
  runAggregator(signal: AbortSignal): Promise<void>;
  /** Sends the system's GET request to the extension API server of a group: see Aggregator.read. */
  readExtension(asked: { group: string; path: string }): Promise<unknown>;
  /** Asks the HTTP server of a node's agent and returns its JSON. StatusError. */
  askAgent(asked: AgentQuestion): Promise<unknown>;
  /** Answers `usagePath` as the system. */
  usage(query: URLSearchParams, signal: AbortSignal): Promise<UsageAnswer>;
  /** Signs service account tokens with a new key from now on. Tokens of the most recent older keys stay valid. */
  rotateServiceAccountKeys(signal: AbortSignal): Promise<void>;
  /** Stops listening, ends watches and streams. */
  close(): Promise<void>;
}

/** Relays the requests of a worker's agent to a machine that holds the state. */
export interface Relay extends Pick<Api, 'listenSocket' | 'close'> {}

export interface RelayOptions {
  /** Connects to the API of a machine that holds the state. Rejects when there is none; nothing was sent then. */
  connect(signal: AbortSignal): Promise<Socket>;
  clock: Clock;
  logger: Logger;
}
