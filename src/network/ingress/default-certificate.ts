/** The self-signed certificate for hosts without their own. Each node has one, valid for ten years. */
import { webcrypto, X509Certificate } from 'node:crypto';
import { readOptional, writeAtomic } from '../../host/linux/durable-file.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { certificateLibrary } from '../../machinery/access/certificate-library.ts';

const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
const dayMs = 86_400_000;
/** A certificate with less validity left is replaced when haproxy's configuration is written. */
const renewBeforeMs = 365 * dayMs;

/** Returns private key and certificate as PEM. */
export async function defaultCertificate(file: string, clock: Clock): Promise<string> {
  const known = await readOptional(file);
  if (known) {
    const { validFrom, validTo } = new X509Certificate(known);
    // A certificate created with a wrong clock may not be valid yet.
    if (Date.parse(validFrom) <= clock.wallMs() && Date.parse(validTo) - clock.wallMs() > renewBeforeMs) return known;
  }
  const x509 = await certificateLibrary();
  const keys = await webcrypto.subtle.generateKey(algorithm, true, ['sign', 'verify']);
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    name: [{ CN: ['Kontiki Ingress default certificate'] }],
    notBefore: new Date(clock.wallMs() - dayMs),
    notAfter: new Date(clock.wallMs() + 3650 * dayMs),
    signingAlgorithm: algorithm,
    keys,
    extensions: [new x509.BasicConstraintsExtension(false, undefined, true)],
  });
  const key = x509.PemConverter.encode(await webcrypto.subtle.exportKey('pkcs8', keys.privateKey), 'PRIVATE KEY');
  const pem = `${key}\n${certificate.toString('pem')}\n`;
  await writeAtomic(file, pem);
  return pem;
}
