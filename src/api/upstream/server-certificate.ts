/**
 * Verifies a server's certificate against a CA bundle as Go does. OpenSSL takes a certificate that has its issuer's subject and no authority
 * key identifier for self-signed, and does not look for the issuer. Knative's webhook library, which Tekton also uses, issues such certificates.
 */
import { X509Certificate } from 'node:crypto';
import { checkServerIdentity, type TLSSocket } from 'node:tls';
import { certificatesIn } from '../../machinery/access/pem.ts';

/** The extended key usages serverAuth and anyExtendedKeyUsage. */
const serverUsages = ['1.3.6.1.5.5.7.3.1', '2.5.29.37.0'];
/** The OID of the extension nameConstraints, in DER. */
const nameConstraints = Buffer.from('0603551d1e', 'hex');

/** Why the server of a completed handshake is not trusted, with OpenSSL's error code. Undefined if it is trusted. */
export function certificateError(socket: TLSSocket, bundle: string, serverName: string, nowMs: number): Error | undefined {
  if (socket.authorized) return undefined;
  const code = String(socket.authorizationError);
  if (code !== 'DEPTH_ZERO_SELF_SIGNED_CERT') return failure(code);
  const peer = socket.getPeerCertificate();
  const leaf = new X509Certificate(peer.raw);
  const errors = certificatesIn(bundle).flatMap((pem) => {
    const ca = asIssuer(pem, leaf);
    return ca ? [usageError(leaf, nowMs) ?? usageError(ca, nowMs)] : [];
  });
  if (errors.includes(undefined)) return checkServerIdentity(serverName, peer);
  return failure(errors[0] ?? code);
}

/** The CA of `pem`, if it has signed the leaf. Node.js cannot evaluate name constraints, so a CA that has them does not count. */
function asIssuer(pem: string, leaf: X509Certificate): X509Certificate | undefined {
  try {
    const ca = new X509Certificate(pem);
    return ca.ca && ca.subject === leaf.issuer && !ca.raw.includes(nameConstraints) && leaf.verify(ca.publicKey) ? ca : undefined;
  } catch {
    // A damaged certificate, or a key of an unknown type. Go skips these too.
    return undefined;
  }
}

function usageError({ validFromDate, validToDate, keyUsage }: X509Certificate, nowMs: number): string | undefined {
  if (nowMs < validFromDate.getTime()) return 'CERT_NOT_YET_VALID';
  if (nowMs > validToDate.getTime()) return 'CERT_HAS_EXPIRED';
  return !keyUsage || keyUsage.some((usage) => serverUsages.includes(usage)) ? undefined : 'INVALID_PURPOSE';
}

function failure(code: string): Error {
  return Object.assign(new Error(`tls: failed to verify certificate: ${code}`), { code });
}
