/**
 * The calls that a worker or a witness may make at a machine that holds the state. They are about itself, or tell what every member knows: whoever
 * steals one gets no further with them. Workers of earlier releases need all calls (see MemberRecord.ownKeysOnly).
 */

import { decodeJson } from '../../../lib/bytes.ts';
import type { Clock } from '../../../lib/clock.ts';
import { NodeError } from '../../../lib/node-error.ts';
import {
  type AuthorityRecord,
  type LogPlace,
  type MemberRecord,
  type SettingsRecord,
  settingsKey,
} from '../../../records/cluster-records.ts';
import { type CertificateQuestion, signMachineCertificate } from '../../../records/machine-certificate.ts';
import { acceptedAuthorities } from '../../../records/pki.ts';
import { membersIn } from '../../../records/recorded-members.ts';
import type { ControlRoutes } from '../../../rpc/control-server.ts';
import type { ClusterStore } from '../../../store/types.ts';

/** What a worker knows of its cluster. */
export interface WorkerFacts {
  settings: SettingsRecord;
  /** The certificates of the authorities that it trusts, PEM. */
  ca: string;
}

export interface SignedCertificate {
  cert: string;
  ca: string;
}

/** They tell what every member may know. */
const open = [
  'GET /cluster/members',
  'GET /members',
  'GET /alerts',
  'GET /cluster/backups',
  'GET /upgrade',
  'POST /upgrade/file',
];
/** A machine moves its place only by these steps; the others are the leader's. */
const ownSteps: readonly (readonly [LogPlace, LogPlace])[] = [
  ['called', 'held'],
  ['dismissed', 'none'],
];
/** Questions that a worker or a witness may pass on for those who asked it. All others must ask themselves, since nobody else can prove who they are. */
const passedQuestions = new Set(['standing', 'hello', 'join']);

interface PassedQuestion {
  asked: string;
  /** Base64. */
  request: string;
}

const mayPassOn = (id: string, { asked, request }: PassedQuestion) => asked === id && passedQuestions.has(typeOf(request));

export interface WorkerCallsOptions {
  store: ClusterStore;
  /** All parts use this object, and it changes with the authority. */
  authority: AuthorityRecord;
  clock: Clock;
}

const openCalls = (routes: ControlRoutes): ControlRoutes =>
  Object.fromEntries(open.flatMap((name) => (routes[name] ? [[name, routes[name]]] : [])));

export const witnessCalls = ({ id }: Pick<MemberRecord, 'id'>, routes: ControlRoutes): ControlRoutes => ({
  ...openCalls(routes),
  'POST /cluster/program': async (body, signal) => routes['POST /cluster/program']?.({ ...(body as object), id }, signal),
  'POST /cluster/ask': async (body, signal) => {
    if (!mayPassOn(id, body as PassedQuestion)) throw new NodeError('MemberRefused', 'a witness may not pass on this request');
    return routes['POST /cluster/ask']?.(body, signal);
  },
});

export function workerCalls(
  { id, nodeName }: Pick<MemberRecord, 'id' | 'nodeName'>,
  routes: ControlRoutes,
  { store, authority, clock }: WorkerCallsOptions,
): ControlRoutes {
  const own = (isOwn: boolean) => {
    if (!isOwn) throw new NodeError('MemberRefused', `${nodeName} is a worker node and may only make requests about itself`);
  };
  /** The call as it is, once it was checked. */
  const checked = <Body>(name: string, check: (body: Body) => void): ControlRoutes => ({
    [name]: async (body, signal) => {
      check(body as Body);
      return routes[name]?.(body, signal);
    },
  });
  return {
    ...openCalls(routes),
    'GET /cluster/members': async (_body, signal) => routes['GET /cluster/members']?.({ worker: id }, signal),
    'GET /cluster/facts': async (): Promise<WorkerFacts> => {
      const settings = store.get(settingsKey);
      if (!settings) throw new NodeError('NotAMember', 'this node has not joined the cluster yet');
      return { settings: decodeJson(settings.value), ca: acceptedAuthorities(authority) };
    },
    'POST /cluster/certificate': async (body): Promise<SignedCertificate> => {
      const members = membersIn(store);
      const cert = await signMachineCertificate(authority, body as CertificateQuestion, { id, nodeName }, members, clock);
      return { cert, ca: acceptedAuthorities(authority) };
    },
    'POST /cluster/backup-settings': async (_body, signal) => routes['POST /cluster/backup-settings']?.({ nodeName }, signal),
    ...checked('POST /cluster/record', ({ record }: { record: MemberRecord }) => own(record.id === id)),
    ...checked('POST /cluster/log', (step: { id: string; from: LogPlace; to: LogPlace }) =>
      own(step.id === id && ownSteps.some(([from, to]) => from === step.from && to === step.to)),
    ),
    ...checked('POST /cluster/away', (away: { nodeName: string }) => own(away.nodeName === nodeName)),
    ...checked('POST /cluster/serves', (serving: { nodeName: string }) => own(serving.nodeName === nodeName)),
    ...checked('POST /cluster/backups', ({ argument }: { argument: { nodeName?: string; to?: { nodeName: string } } | null }) =>
      own((argument?.nodeName ?? argument?.to?.nodeName ?? nodeName) === nodeName),
    ),
    ...checked('POST /snapshot', (wanted: { encrypted?: boolean } | null) => own(wanted?.encrypted === true)),
    ...checked('POST /cluster/ask', (question: PassedQuestion) => own(mayPassOn(id, question))),
  };
}

function typeOf(question: string): string {
  try {
    return String((JSON.parse(Buffer.from(question, 'base64').toString()) as { type?: unknown } | null)?.type);
  } catch {
    // join.ts answers that it cannot be read.
    return 'join';
  }
}
