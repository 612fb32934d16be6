/** The daemon's report on user access, read by the CLI and the dashboard. Pure; also runs in browsers. */

import { accountableUser } from './user-slots.ts';

/**
 * What a certificate was issued for: a user (`kontiki access add`, the dashboard), an administrator (`kontiki kubeconfig`), the
 * admin kubeconfig on a node's disk, or a CertificateSigningRequest. 'seen': unknown, since a release before 0.2.0 issued it.
 */
export type Purpose = 'access' | 'kubeconfig' | 'machine' | 'request' | 'seen';

export interface RoleGrant {
  role: string;
  /** Missing: cluster-wide. */
  namespace?: string;
  /** The group through which it is granted; missing: granted to the user directly. */
  group?: string;
}

/** A client certificate and what its owner may do. All times are wall times in milliseconds. */
export interface AccessView {
  /** Its SHA-256 fingerprint, in hex. */
  id: string;
  name: string;
  groups: string[];
  purpose: Purpose;
  node?: string;
  untilMs: number;
  usedMs?: number;
  /** When it was last used from several hosts at the same time. */
  copiedMs?: number;
  state: 'good' | 'revoked' | 'expired';
  rights: RoleGrant[];
}

export interface Revocation {
  /** How many certificates were valid before. */
  certificates: number;
  /** How many bindings were removed. */
  bindings: number;
  /** How many of the credentials that the user had made were revoked, and how many are still valid. Missing for none. */
  issued?: { revoked: number; left: number };
  /** The bindings that still name a user who has lost all certificates. Missing for none. */
  keptBindings?: KeptBinding[];
  /** No certificate, session, binding or issued credential has this name. */
  isUnknown?: true;
}

export interface KeptBinding {
  name: string;
  namespace?: string | undefined;
  user: string;
  role: string;
  /** It has other subjects too. */
  isShared: boolean;
}

/** A valid credential that a user has made. */
export interface IssuedView {
  /** 'tokens' stands for any number, of a user who has too many to record each. */
  type: 'token' | 'tokens' | 'token-secret' | 'bootstrap-token' | 'certificate-request' | 'certificate' | 'join-token';
  /** Service accounts as NAMESPACE/NAME, a certificate's user, the name of a CSR, or the ID of a join token. */
  subjects: string[];
  mayHaveOthers?: true;
  /** The Secret that holds it, as NAMESPACE/NAME. */
  secret?: string;
  /** Each of these users made the credential of the next. `system:serviceaccount:NAMESPACE:` is any account there. */
  madeBy: string[];
  madeMs: number;
  /** Missing: it does not expire. */
  untilMs?: number;
}

export interface IssuedList {
  /** Oldest first. */
  items: IssuedView[];
  /** Nodes whose release records nothing, and accepts revoked tokens. */
  olderNodes: string[];
}

/** Directly, or with a credential that the user had made. */
export const isMadeBy = ({ madeBy = [] }: { madeBy?: readonly string[] | undefined }, name: string): boolean =>
  madeBy.includes(name) || madeBy.includes(accountableUser(name));

/** The shortest id prefix that may identify a certificate. */
const idLengthMin = 8;

/** The certificates of the user with this name, or else those with this id prefix. */
export function matchCertificates<T extends { id: string; name: string }>(who: string, all: readonly T[]): T[] {
  const named = all.filter(({ name }) => name === who);
  return named.length > 0 || who.length < idLengthMin ? named : all.filter(({ id }) => id.startsWith(who));
}

export const isClusterAdmin = ({ state, rights }: AccessView) =>
  state === 'good' && rights.some(({ role, namespace }) => role === 'cluster-admin' && namespace === undefined);

/** Whether revoking these leaves no admin certificate. Those on nodes' disks do not count: they are for root there. */
export function revokesLastAdmin(revoked: readonly AccessView[], all: readonly AccessView[]): boolean {
  const isAdministrator = (one: AccessView) => one.purpose !== 'machine' && isClusterAdmin(one);
  return revoked.some(isAdministrator) && !all.some((one) => isAdministrator(one) && !revoked.includes(one));
}

export const roleGrantText = ({ role, namespace, group }: RoleGrant): string =>
  [role, namespace === undefined ? '' : ` in ${namespace}`, group === undefined ? '' : ` by ${group}`].join('');
