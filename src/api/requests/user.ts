import { authenticatedGroup, type CertificateFacts } from '../../machinery/access/credentials.ts';
/** The user of a request, from a client certificate (CN is the name, each O a group) or a token; otherwise anonymous. */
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
  /** The user that admission policies and webhooks see instead: see clients/controller-identities.ts. */
  inAdmission?: User;
}

export const systemUser: User = { name: 'system:apiserver', groups: ['system:masters', authenticatedGroup] };
export const anonymous: User = { name: 'system:anonymous', groups: ['system:unauthenticated'] };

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
