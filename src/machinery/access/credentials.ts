/** Identifies a request's user from certificates and headers, as Kubernetes does. Used by the API server and the kubelet port. */
import { createHash, X509Certificate } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import type { DetailedPeerCertificate, PeerCertificate, TLSSocket } from 'node:tls';
import { unauthorized } from '../values/status.ts';

/** The group of all users except anonymous ones. */
export const authenticatedGroup = 'system:authenticated';
/** The group of the node agents. */
export const nodesGroup = 'system:nodes';

/** What a TLS server needs, as PEM. Clients with a certificate signed by `ca` are users; others are anonymous. */
export interface TlsFiles {
  ca: string;
  cert: string;
  key: string;
}

/** The cluster's trust material for pods and other clients. */
export interface Credentials {
  /** PEM: the CAs of the API server's certificates, newest first. */
  rootCertificate: string;
  /** The id of the key that signs service account tokens; missing until the first leader has created it. */
  tokenKey?: string;
}

/** A client certificate's metadata besides its subject. */
export interface CertificateFacts {
  /** The validity period, in wall time. */
  fromMs: number;
  untilMs: number;
  /** The issuing CA: see `caId`. Undefined when unknown. */
  authority?: string | undefined;
}

export interface CertifiedUser {
  name: string;
  groups: string[];
  extra: Record<string, string[]>;
  certificate: CertificateFacts;
}

const credentialKey = 'authentication.kubernetes.io/credential-id';
const certificateMark = 'X509SHA256=';
const tokenMark = 'JTI=';

/**
 * The client certificate's common name is the user, and each organization a group. Undefined without a certificate. StatusError
 * 401 when TLS has not verified it, or it names no user.
 */
export function certifiedUser(socket: TLSSocket): CertifiedUser | undefined {
  const shown = socket.getPeerCertificate(true) as Partial<DetailedPeerCertificate> | undefined;
  if (!shown?.subject) return undefined;
  if (!socket.authorized) throw unauthorized();
  const user = userIn(shown as DetailedPeerCertificate);
  if (!user) throw unauthorized();
  return { ...user, certificate: { ...user.certificate, authority: signerOf(shown) } };
}

/** TLS checks this only in the handshake, and a client can keep its connection for good. `nowMs`: wall time. */
export const hasExpired = ({ certificate }: { certificate?: CertificateFacts | undefined }, nowMs: number): boolean =>
  certificate !== undefined && certificate.untilMs < nowMs;

/** TLS finds the issuer by name alone, also among certificates that the client has sent. */
function signerOf({ raw, issuerCertificate }: Partial<DetailedPeerCertificate>): string | undefined {
  if (!raw || !issuerCertificate?.raw) return undefined;
  const { publicKey } = new X509Certificate(issuerCertificate.raw);
  return new X509Certificate(raw).verify(publicKey) ? caId(issuerCertificate.raw) : undefined;
}

export function userIn(certificate: PeerCertificate): CertifiedUser | undefined {
  const { subject, fingerprint256, valid_from, valid_to } = certificate;
  // The declared type allows one value for each attribute, but a subject may repeat them.
  const { CN, O } = subject as { CN?: string | string[]; O?: string | string[] };
  const name = Array.isArray(CN) ? CN.at(-1) : CN;
  if (!name) return undefined;
  const fingerprint = fingerprint256.replaceAll(':', '').toLowerCase();
  return {
    name,
    groups: O === undefined ? [] : Array.isArray(O) ? O : [O],
    extra: { [credentialKey]: [`${certificateMark}${fingerprint}`] },
    certificate: { fromMs: Date.parse(valid_from), untilMs: Date.parse(valid_to) },
  };
}

/** The hex SHA-256 fingerprint of the client certificate that authenticated the user; undefined for other credentials. */
export function fingerprintOf({ extra }: { extra?: Record<string, string[]> | undefined }): string | undefined {
  const id = extra?.[credentialKey]?.[0];
  return id?.startsWith(certificateMark) ? id.slice(certificateMark.length) : undefined;
}

/** The ID of the record that a token needs to be valid: the start of a `jti` that is a UUID of version 8. */
export const tokenRecordIn = (jti: string): string | undefined => (jti[14] === '8' ? jti.slice(0, 23) : undefined);

/** The record of the token that authenticated the user; undefined for other credentials, and for the tokens of pods. */
export function tokenRecordOf({ extra }: { extra?: Record<string, string[]> | undefined }): string | undefined {
  const id = extra?.[credentialKey]?.[0];
  return id?.startsWith(tokenMark) ? tokenRecordIn(id.slice(tokenMark.length)) : undefined;
}

/** Whether `kontiki access revoke` can end the user's credential, so that no cache may keep it for long. */
export const isRevocable = (user: { extra?: Record<string, string[]> | undefined }): boolean =>
  fingerprintOf(user) !== undefined || tokenRecordOf(user) !== undefined;

/** The hex SHA-256 of a CA's public key, which is stable across renewals of its certificate. `cert`: PEM or DER. */
export function caId(cert: string | Buffer): string {
  const key = new X509Certificate(cert).publicKey.export({ type: 'spki', format: 'der' });
  return createHash('sha256').update(key).digest('hex');
}

export function bearerToken({ headers }: IncomingMessage): string | undefined {
  const [scheme = '', token = ''] = (headers.authorization ?? '').trim().split(/ +/);
  return scheme.toLowerCase() === 'bearer' && token !== '' ? token : undefined;
}
