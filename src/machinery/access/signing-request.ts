/** What requesting a certificate needs beyond node:crypto. */
import { webcrypto } from 'node:crypto';
import { certificateLibrary } from './certificate-library.ts';

const rsa = { name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256', publicExponent: new Uint8Array([1, 0, 1]) };

/** The algorithms, by the names that pods use. */
const algorithms = {
  RSA3072: { ...rsa, modulusLength: 3072 },
  RSA4096: { ...rsa, modulusLength: 4096 },
  ECDSAP256: { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' },
  ECDSAP384: { name: 'ECDSA', namedCurve: 'P-384', hash: 'SHA-384' },
  ECDSAP521: { name: 'ECDSA', namedCurve: 'P-521', hash: 'SHA-512' },
  ED25519: { name: 'Ed25519' },
} as const;

export type KeyType = keyof typeof algorithms;

/** `csr`: DER. `key`: PKCS #8 in PEM. */
export async function signingRequest(
  hosts: readonly string[],
  type: KeyType = 'ECDSAP256',
): Promise<{ csr: Buffer; key: string }> {
  const x509 = await certificateLibrary();
  const algorithm = algorithms[type];
  const keys = (await webcrypto.subtle.generateKey(algorithm, true, ['sign', 'verify'])) as webcrypto.CryptoKeyPair;
  const names = hosts.map((value) => ({ type: 'dns' as const, value }));
  const request = await x509.Pkcs10CertificateRequestGenerator.create({
    signingAlgorithm: algorithm,
    keys,
    extensions: names.length > 0 ? [new x509.SubjectAlternativeNameExtension(names)] : [],
  });
  const key = x509.PemConverter.encode(await webcrypto.subtle.exportKey('pkcs8', keys.privateKey), 'PRIVATE KEY');
  return { csr: Buffer.from(request.rawData), key: `${key}\n` };
}

/** The ID of the key that signed the certificate, in hex. */
export async function authorityKeyId(der: Uint8Array): Promise<string | undefined> {
  const x509 = await certificateLibrary();
  return new x509.X509Certificate(new Uint8Array(der)).getExtension(x509.AuthorityKeyIdentifierExtension)?.keyId;
}
