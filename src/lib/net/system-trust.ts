/** The CAs that this host trusts: Debian's ca-certificates, or SSL_CERT_FILE and SSL_CERT_DIR, as with curl and Go programs. */
import { existsSync, readFileSync } from 'node:fs';
import tls from 'node:tls';
import { errorCode, errorMessage } from '../errors.ts';

let trusted: readonly string[] | undefined;

/**
 * Makes every TLS client of this thread that sets no `ca`, including fetch, trust the host's CAs. The first call takes 60 ms of
 * CPU time, so call it before connecting, not at startup. CAs added later need a restart. Node's own list is used only when the
 * host has none; NODE_EXTRA_CA_CERTS is always used.
 */
export function trustSystemCas(): void {
  if (trusted) return;
  const system = systemCas();
  // Debian's directory has three copies of each certificate.
  trustCas(system.length > 0 ? [...new Set([...system, ...tls.getCACertificates('extra')])] : []);
}

/** What `trustSystemCas` has found, if it has run. */
export const trustedCas = (): readonly string[] | undefined => trusted;

/** Takes the `trustedCas` of a parent process, which saves most of that time. */
export function trustCas(cas: readonly string[]): void {
  trusted = cas;
  if (cas.length > 0) tls.setDefaultCACertificates([...cas]);
}

/** Node.js prints an error for a missing directory, so without one the bundles of the distributions are read here. */
function systemCas(): string[] {
  const { SSL_CERT_DIR: directory = '/etc/ssl/certs', SSL_CERT_FILE: file } = process.env;
  if (existsSync(directory)) return tls.getCACertificates('system');
  const bundles = file ? [file] : ['/etc/ssl/cert.pem', '/etc/pki/tls/certs/ca-bundle.crt', '/etc/ssl/ca-bundle.pem'];
  const bundle = bundles.find((path) => existsSync(path));
  return (bundle && readFileSync(bundle, 'utf8').match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g)) || [];
}

/** Node.js' error codes and messages for an unknown CA. */
const unknownCa = /SELF[_-]SIGNED[_ ]CERT|UNABLE[_ ]TO[_ ](GET|VERIFY)|CERT(IFICATE)?[_ ]SIGNATURE[_ ]FAILURE/i;

/** True for an error, or error code, about a server certificate signed by an untrusted CA. */
export function isUnknownCaError(error: unknown): boolean {
  return unknownCa.test(`${errorCode(error) ?? ''} ${errorMessage(error)}`);
}

/** True if a TLS client got a response in another protocol, such as plain HTTP. */
export function isNotTlsError(error: unknown): boolean {
  return /WRONG[_ ]VERSION[_ ]NUMBER|PACKET[_ ]LENGTH/i.test(`${errorCode(error) ?? ''} ${errorMessage(error)}`);
}
