/** The user of a request, from a client certificate (CN is the name, each O a group) or a token; otherwise anonymous. */
import querystring from 'node:querystring';
import { authenticatedGroup, type CertificateFacts } from '../../machinery/access/credentials.ts';
export interface User {
  name: string;
  groups: string[];
  uid?: string;
  /** Additional facts, for example the pod that a token was issued for. */
  extra?: Record<string, string[]>;
  /** Set when the user was authenticated by a client certificate. */
  certificate?: CertificateFacts;
  /** The authenticated caller, if this user is impersonated. */
  impersonatedBy?: User;
  /** Whom the history names instead: see `onBehalfOf`. */
  author?: string;
  /** The user that admission policies and webhooks see instead: see clients/controller-identities.ts. */
  inAdmission?: User;
}

export const systemUser: User = { name: 'system:apiserver', groups: ['system:masters', authenticatedGroup] };
export const anonymous: User = { name: 'system:anonymous', groups: ['system:unauthenticated'] };

/** The system user, for writes that `author` has requested. Without one, they are the cluster's own. */
export const onBehalfOf = (author: string | undefined): User => (author === undefined ? systemUser : { ...systemUser, author });

export const rootOn = (nodeName: string): string => `root@${nodeName}`;

/** A name that could be taken for an impersonation is percent-encoded between quotes, and then has no space. */
const quoted = (name: string) => (/ as( |$)|^"/.test(name) ? `"${querystring.escape(name.toWellFormed())}"` : name);
const unquoted = (text: string) => (/^"[^ "]*"$/.test(text) ? querystring.unescape(text.slice(1, -1)) : text);

const asWord = ' as ';

/** Whom the history names for this user's writes. It is one text, which every release stores and shows as it is. */
export function authorOf({ name, impersonatedBy, author }: User): string {
  return author ?? (impersonatedBy ? `${quoted(impersonatedBy.name)}${asWord}${quoted(name)}` : quoted(name));
}

/** The authenticated and the impersonated user in an author. */
export function usersOf(author: string): { user: string; as?: string } {
  const end = author.indexOf(asWord);
  if (end < 0) return { user: unquoted(author) };
  return { user: unquoted(author.slice(0, end)), as: unquoted(author.slice(end + asWord.length)) };
}

/** Followed by the ID of a bootstrap token. */
export const bootstrapUserPrefix = 'system:bootstrap:';

export const tokenProtocolPrefix = 'base64url.bearer.authorization.k8s.io.';

export function authenticated(user: User): User {
  return { ...user, groups: [...new Set([...user.groups, authenticatedGroup])] };
}

/** The user as webhooks and the audit log see it. */
export function userInfo({ name, uid, groups, extra }: User) {
  return { username: name, ...(uid && { uid }), groups, ...(extra && { extra }) };
}
