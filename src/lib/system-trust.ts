/**
 * The certificate authorities that this machine trusts: Debian's ca-certificates, or those of SSL_CERT_FILE and SSL_CERT_DIR, as
 * with curl and Go programs.
 */
import { existsSync, readFileSync } from 'node:fs';
import tls from 'node:tls';
import { errorCode, errorMessage } from './errors.ts';

let trusted = false;

/**
 * Makes every TLS client of this thread that sets no `ca`, including fetch, trust the machine's authorities. The first call takes
 * 60 ms of processor time, so whoever connects makes it, not a program at its start. Authorities that are added to the machine later
 * count after a restart. Node's own list is used only when the machine has none; NODE_EXTRA_CA_CERTS is always used.
 */
export function trustSystemAuthorities(): void {
  if (trusted) return;
  trusted = true;
  const system = systemAuthorities();
  // Debian's folder has three copies of each.
  if (system.length > 0) tls.setDefaultCACertificates([...new Set([...system, ...tls.getCACertificates('extra')])]);
}

/** Node.js prints an error for a missing directory, so without one the bundles of the distributions are read here. */
function systemAuthorities(): string[] {
  const { SSL_CERT_DIR: directory = '/etc/ssl/certs', SSL_CERT_FILE: file } = process.env;
  if (existsSync(directory)) return tls.getCACertificates('system');
  const bundles = file ? [file] : ['/etc/ssl/cert.pem', '/etc/pki/tls/certs/ca-bundle.crt', '/etc/ssl/ca-bundle.pem'];
  const bundle = bundles.find((path) => existsSync(path));
  return (bundle && readFileSync(bundle, 'utf8').match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g)) || [];
}

/** An unknown authority, in Node.js' codes and in its words. */
const unknownAuthority = /SELF[_-]SIGNED[_ ]CERT|UNABLE[_ ]TO[_ ](GET|VERIFY)|CERT(IFICATE)?[_ ]SIGNATURE[_ ]FAILURE/i;

/** True for an error, or its code, that says that an authority has signed a server's certificate that is not among those that were given. */
export function isOfUnknownAuthority(error: unknown): boolean {
  return unknownAuthority.test(`${errorCode(error) ?? ''} ${errorMessage(error)}`);
}
