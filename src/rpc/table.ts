/**
 * Every call that a daemon serves: its name on the wire, its request and response, and who may make it. Names and fields are
 * shared with the previous release. The types bind only this release's code: a handler still validates what another node sends.
 */

import type { BackupSettings } from '../backup/targets/index.ts';
import type { NodeConfig } from '../config/config.ts';
import type { HistoryFile } from '../history/files.ts';
import type { AccessView, IssuedList, Revocation } from '../machinery/access/user-access.ts';
import type { Checklist } from '../machinery/diagnosis/checklist.ts';
import type { ProblemList } from '../machinery/diagnosis/problems.ts';
import type { UsageResponse } from '../machinery/metrics/usage.ts';
import type { UpgradeReport } from '../machinery/nodes/upgrade-report.ts';
import type { LogRole, MemberRecord, ProgramFacts } from '../records/cluster-records.ts';
import type { NodeCertificateRequest } from '../records/node-certificate.ts';
import type { WhatIfResponse } from '../what-if/what-if-response.ts';
import type { FailuresResponse, WhyResponse } from '../why/index.ts';
import type { Alert, AlertReport, AlertTest, LoopFailureReport } from './messages/alerts.ts';
import type {
  BackupInventory,
  BackupRecordRequest,
  BackupState,
  BackupStatus,
  FormerNodes,
  LastBackup,
  TargetCall,
} from './messages/backup.ts';
import type { PruneReport, PruneResult } from './messages/gitops.ts';
import type { HistoryReach } from './messages/history.ts';
import type {
  ForwardedRequest,
  JoinOffer,
  MemberView,
  RemovalCheck,
  RemovalRequest,
  TokenRequest,
  TokenView,
  WorkerFacts,
} from './messages/membership.ts';
import type { AccessRequest, AdminKubeconfig, RotationStep, SignedCertificate, StolenNodeReport } from './messages/pki.ts';
import type { HostOrder, HostReport, RebootChange, RebootPlan, RebootReport, RebootStatus } from './messages/reboot.ts';
import type { SettingsReport } from './messages/settings.ts';
import type { DaemonStatus, UnusableAddress, VipStatus } from './messages/status.ts';
import type { StartedUpgrade, UpgradeSpec, UploadChunk } from './messages/upgrade.ts';

/** The node that makes a call, as the transport has authenticated it. */
export type CallingNode = Pick<MemberRecord, 'id' | 'nodeName' | 'log'>;

/** A function returns the request that the handler gets, or false to refuse it. */
export type Rule<Request> = boolean | ((request: Request, caller: CallingNode) => Request | false);

/** Who may make a call. A control-plane node serves all but `workerRoot`. */
export interface Access<Request> {
  /** Root on this node, through the control socket. */
  root: boolean;
  /** A user whose role allows posting to /kontiki/control of the API (cluster-admin). */
  admin: boolean;
  /** Another control-plane node. It has the cluster's keys anyway. */
  peer: Rule<Request>;
  /** A worker. A compromised one must not be able to escalate through these calls. */
  worker: Rule<Request>;
  /** A witness. It forwards the calls of its own root, except `GET /status`. */
  witness: Rule<Request>;
  /** What a worker does when its own root calls: serve it, call as `worker`, or send the CLI to the API. */
  workerRoot: 'local' | 'relay' | 'refuse' | false;
}

export interface Call<Request, Response> extends Access<Request> {
  /** A larger request is refused. */
  bytesMax: number;
  /** Never set: it carries the types. */
  types?: { request: Request; response: Response };
}

export const call = <Request, Response>(access: Access<NoInfer<Request>>, bytesMax = 64 * 1024): Call<Request, Response> => ({
  ...access,
  bytesMax,
});

const controlPlane = { root: true, admin: false, peer: true, worker: false, witness: false, workerRoot: false } as const;
const localRoot = { ...controlPlane, workerRoot: 'local' } as const;
const admins = { ...controlPlane, admin: true, workerRoot: 'refuse' } as const;
const allNodes = { ...controlPlane, worker: true, witness: true } as const;
const everyone = { ...allNodes, admin: true, workerRoot: 'relay' } as const;
const nodesOnly = { ...controlPlane, root: false, worker: true } as const;
/** Users query these through other paths of the API, with their own permissions. */
const rootQueries = { ...controlPlane, workerRoot: 'refuse' } as const;

/** A response that is not JSON. */
export type ByteStream = AsyncIterable<Uint8Array>;
/** `{}` on the wire. */
// biome-ignore lint/suspicious/noConfusingVoidType: a handler may return the promise of a function without a result
type Empty = void | undefined;
type Message = { message: string };
type Query = Record<string, string>;
type Upgrade = { upgrade: UpgradeReport | null };

export const calls = {
  // This node
  'GET /status': call<undefined, DaemonStatus>({ ...localRoot, admin: true }),
  'POST /why': call<Query, WhyResponse & Partial<FailuresResponse>>(rootQueries),
  'POST /what-if': call<Query, WhatIfResponse>(rootQueries),
  'POST /usage': call<Query, UsageResponse>(rootQueries),

  // Membership
  'GET /members': call<undefined, MemberView[]>(everyone),
  'POST /members/add': call<TokenRequest & { dial?: string | string[] }, JoinOffer>(admins),
  'POST /members/auto': call<{ name: string }, Message>(admins),
  'POST /members/promote': call<{ name: string; impatient?: boolean }, Message>(admins),
  'POST /members/demote': call<{ name: string; force?: boolean }, Message>(admins),
  'POST /members/check-removal': call<Pick<RemovalRequest, 'name' | 'force'>, RemovalCheck>(admins),
  'POST /members/remove': call<RemovalRequest, Message | StolenNodeReport>(admins),
  'GET /tokens': call<undefined, TokenView[]>(admins),
  'POST /tokens': call<TokenRequest & { ttlMs?: number }, { token: string }>(admins),
  'POST /tokens/revoke': call<{ id: string }, Empty>(admins),

  // What nodes without the state need
  'GET /cluster/facts': call<undefined, WorkerFacts>(nodesOnly),
  'POST /cluster/certificate': call<NodeCertificateRequest, SignedCertificate>(nodesOnly),
  /** One MemberUpdate per line, with the members that `worker` has links to. A demoted node keeps reading it as a worker. */
  'GET /cluster/members': call<{ worker: string } | undefined, ByteStream>({
    ...nodesOnly,
    peer: asWorker,
    worker: asWorker,
  }),
  'POST /cluster/record': call<{ record: MemberRecord }, { known: boolean }>({
    ...controlPlane,
    worker: (request, { id }) => request.record.id === id && request,
  }),
  'POST /cluster/log': call<{ id: string; from: LogRole; to: LogRole }, { done: boolean }>({
    ...controlPlane,
    worker: (request, { id }) => request.id === id && isOwnStep(request.from, request.to) && request,
  }),
  /** 1.3.0 needs `away`. */
  'POST /cluster/away': call<{ nodeName: string; incarnation: number; away: true }, { left?: number }>({
    ...controlPlane,
    worker: aboutItself,
  }),
  'POST /cluster/serves': call<{ nodeName: string }, Empty>({ ...controlPlane, worker: aboutItself }),
  'POST /cluster/ask': call<ForwardedRequest, { answer: string }>({ ...controlPlane, worker: mayForward, witness: mayForward }),
  'POST /cluster/program': call<{ id?: string; program: ProgramFacts }, { order?: UpgradeSpec }>({
    ...controlPlane,
    witness: (request, { id }) => ({ ...request, id }),
  }),

  // PKI
  'GET /authority': call<undefined, { ca: string }>(localRoot),
  'POST /kubeconfig': call<Partial<Pick<AccessRequest, 'server' | 'isCallersUrl'>> | undefined, AdminKubeconfig>(admins),
  'GET /access': call<undefined, AccessView[]>(admins),
  'GET /access/issued': call<undefined, IssuedList>(admins),
  'POST /access/add': call<Partial<AccessRequest>, { kubeconfig: string }>(admins),
  'POST /access/renew': call<Partial<AccessRequest>, { kubeconfig: string }>(admins),
  'POST /access/revoke': call<{ who: string; issued?: boolean }, Revocation>(admins),
  'GET /rotation': call<undefined, { step: RotationStep | null }>(admins),
  'POST /rotation': call<undefined, { isReplaced: boolean }>(admins),
  'POST /service-account-keys': call<undefined, { rotated: true }>(admins),
  'POST /sealing-keys': call<undefined, { rotated: true; key: string }>(admins),

  // Settings
  'GET /settings': call<undefined, SettingsReport>(localRoot),
  'GET /checklist': call<undefined, Checklist>(everyone),

  // Upgrade
  'GET /upgrade': call<undefined, Upgrade>(everyone),
  'POST /upgrade': call<{ files: string[]; force?: boolean }, StartedUpgrade>(admins),
  'POST /upgrade/part': call<UploadChunk, { has: number }>(admins, 2 * 1024 * 1024),
  'POST /upgrade/change': call<{ undo?: boolean; force?: boolean; paused?: boolean }, Upgrade>(admins),
  'POST /upgrade/file': call<{ sha256: string; from: number }, ByteStream>(allNodes),
  'GET /defaults': call<undefined, { pending: string[] }>(admins),

  // Reboots
  'GET /reboot': call<undefined, RebootStatus>(admins),
  'POST /reboot/plan': call<{ names: string[] | 'all'; isDryRun?: boolean }, RebootPlan>(admins),
  'POST /reboot': call<{ names: string[] | 'all' }, { reboot: RebootReport }>(admins),
  'POST /reboot/change': call<{ change: RebootChange }, { reboot: RebootReport }>(admins),
  'POST /cluster/host': call<HostReport, HostOrder>({
    ...nodesOnly,
    peer: aboutItself,
    worker: aboutItself,
    witness: aboutItself,
  }),

  // Backup
  'POST /backup/resume': call<undefined, { wasPaused: boolean; accepted?: BackupStatus['holds'] }>(admins),
  /** `awaited` changes how many nodes a full restore waits for. */
  'POST /restore/nodes': call<{ awaited?: number }, FormerNodes>({ ...localRoot, workerRoot: 'refuse' }),
  'POST /backup': call<undefined, LastBackup>(localRoot),
  /** The response is a reply of src/backup/targets/relayed.ts. */
  'POST /backup/target': call<TargetCall, ByteStream>(admins),
  /** The agent calls it. */
  'GET /backup-settings': call<undefined, { settings?: BackupSettings }>(localRoot),
  'POST /snapshot': call<{ encrypted?: boolean } | undefined, ByteStream>({
    ...admins,
    worker: (request) => request?.encrypted === true && request,
  }),
  'GET /cluster/backups': call<undefined, BackupStatus>(allNodes),
  'POST /cluster/backups': call<BackupRecordRequest, { answer?: BackupInventory | BackupState | boolean }>({
    ...controlPlane,
    worker: ownBackups,
  }),
  /** With the target's credentials, if that node has a volume to back up. */
  'POST /cluster/backup-settings': call<{ nodeName?: string } | undefined, { backup?: NodeConfig['backup'] }>({
    ...controlPlane,
    worker: (_request, { nodeName }) => ({ nodeName }),
  }),

  // History
  'GET /past/files': call<undefined, { files: readonly HistoryFile[] }>(controlPlane),
  'GET /past/reach': call<undefined, { reach?: HistoryReach }>(controlPlane),
  'POST /past/file': call<{ name: string }, ByteStream>(controlPlane),

  // Audit
  /** The node stores the entries that it has buffered. */
  'POST /cluster/flush-audit': call<undefined, Empty>(controlPlane),

  // Alerts
  'GET /cluster/vip': call<undefined, { vip?: VipStatus }>(controlPlane),
  /** Probes this node's networks for addresses that are meant for the load balancer. */
  'POST /addresses/check': call<{ ips: readonly string[] }, { unusable?: UnusableAddress }>(admins),
  'GET /problems': call<undefined, ProblemList>(everyone),
  'POST /cluster/failing-loops': call<LoopFailureReport, Empty>({ ...controlPlane, worker: aboutItself, witness: aboutItself }),
  'GET /alerts': call<undefined, AlertReport>(everyone),
  'POST /alerts/test': call<AlertTest, Empty>(admins),
  /** This node's latest QuorumLost alert, with the receivers that were notified. */
  'GET /cluster/quorum-alert': call<undefined, { alert?: Alert }>(controlPlane),

  // GitOps
  'GET /manifests/prune': call<undefined, PruneReport>(admins),
  'POST /manifests/prune': call<{ id: string }, PruneResult>(admins),
};

function asWorker(_request: unknown, { id }: CallingNode): { worker: string } {
  return { worker: id };
}

function aboutItself<Request extends { nodeName: string }>(request: Request, { nodeName }: CallingNode): Request | false {
  return request.nodeName === nodeName && request;
}

/** All other changes of a node's role are the leader's. */
function isOwnStep(from: LogRole, to: LogRole): boolean {
  return (from === 'called' && to === 'held') || (from === 'dismissed' && to === 'none');
}

/** A worker writes only records that name itself. It may not release another node's lease; the handler refuses to take over a live one. */
function ownBackups(request: BackupRecordRequest, { nodeName }: CallingNode): BackupRecordRequest | false {
  const { name, argument } = request;
  const areOwn = (...records: ({ nodeName: string } | undefined)[]) => records.every((one) => one?.nodeName === nodeName);
  if (name === 'moveTurn') return areOwn(argument?.to ?? argument?.from) && request;
  if (name === 'setMaker') return areOwn(argument, argument?.maker ?? argument) && request;
  return (name === 'read' || areOwn(argument)) && request;
}

/** Other requests must come directly, because only the transport authenticates the sender. */
function mayForward(request: ForwardedRequest, { id }: CallingNode): ForwardedRequest | false {
  return request.asked === id && ['standing', 'hello', 'join', 'members'].includes(typeOf(request.request)) && request;
}

function typeOf(request: string): string {
  try {
    return String((JSON.parse(Buffer.from(request, 'base64').toString()) as { type?: unknown } | null)?.type);
  } catch {
    // The join service reports the parse error.
    return 'join';
  }
}

export type CallName = keyof typeof calls;
export type RequestOf<Name extends CallName> = NonNullable<(typeof calls)[Name]['types']>['request'];
export type ResponseOf<Name extends CallName> = NonNullable<(typeof calls)[Name]['types']>['response'];
export type StreamCall = { [Name in CallName]: ResponseOf<Name> extends ByteStream ? Name : never }[CallName];
export type JsonCall = Exclude<CallName, StreamCall>;

/** Who is accountable for a credential that a call issues: see src/api/access/issued/makers.ts. */
export type FindMakers = () => Promise<string[]>;

/**
 * A missing request arrives as `{}`. `signal` aborts when the caller disconnects. `caller` is set if it is another node, `makers`
 * if it is a user of the API. `author` is whom the history must name for the objects that the call writes: see `onBehalfOf`.
 */
export type Handlers<Names extends CallName = CallName> = {
  [Name in Names]: (
    request: [RequestOf<Name>] extends [undefined] ? unknown : NonNullable<RequestOf<Name>>,
    signal: AbortSignal,
    caller?: CallingNode,
    makers?: FindMakers,
    author?: string,
  ) => Promise<ResponseOf<Name>>;
};

/** A node whose history directory is unusable does not serve the history. */
export type ControlPlaneHandlers = Handlers<Exclude<CallName, `${string} /past/${string}`>> & Partial<Handlers>;

/** Makes calls to a control-plane node. */
export interface RpcClient {
  call<Name extends JsonCall>(name: Name, request: RequestOf<Name>, signal: AbortSignal): Promise<ResponseOf<Name>>;
  stream<Name extends StreamCall>(name: Name, request: RequestOf<Name>, signal: AbortSignal): Promise<ByteStream>;
}
