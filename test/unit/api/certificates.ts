/** A CA for one test run, in PEM. */
import 'reflect-metadata';
import { webcrypto } from 'node:crypto';
import * as x509 from '@peculiar/x509';

const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
/** A long test must end before the API warns about the expiry. */
const validMs = 12 * 3_600_000;

export interface Identity {
  cert: string;
  key: string;
}

async function keyPair() {
  return webcrypto.subtle.generateKey(algorithm, true, ['sign', 'verify']) as Promise<webcrypto.CryptoKeyPair>;
}

async function keyPem(keys: webcrypto.CryptoKeyPair): Promise<string> {
  const bytes = Buffer.from(await webcrypto.subtle.exportKey('pkcs8', keys.privateKey));
  return `-----BEGIN PRIVATE KEY-----\n${bytes.toString('base64').replace(/(.{64})/g, '$1\n')}\n-----END PRIVATE KEY-----\n`;
}

const validity = () => ({ notBefore: new Date(Date.now() - validMs), notAfter: new Date(Date.now() + validMs) });

interface Signer {
  subject: string;
  keys: webcrypto.CryptoKeyPair;
}

/** Self-signed, or signed by the CA `above`. */
export async function testCa(above?: { signer: Signer }) {
  const keys = await keyPair();
  const common = {
    ...validity(),
    signingAlgorithm: algorithm,
    extensions: [new x509.BasicConstraintsExtension(true, undefined, true)],
  };
  const ca = above
    ? await x509.X509CertificateGenerator.create({
        ...common,
        subject: 'CN=test-intermediate',
        issuer: above.signer.subject,
        serialNumber: '99',
        publicKey: keys.publicKey as never,
        signingKey: above.signer.keys.privateKey as never,
      })
    : await x509.X509CertificateGenerator.createSelfSigned({
        ...common,
        name: 'CN=test-ca',
        serialNumber: '01',
        keys: keys as never,
      });
  let serial = 2;
  /** `names`: the server certificate's SANs besides 127.0.0.1. */
  const issue = async (subject: string, names: string[] = []): Promise<Identity> => {
    const own = await keyPair();
    const certificate = await x509.X509CertificateGenerator.create({
      subject,
      issuer: ca.subject,
      serialNumber: String(serial++).padStart(2, '0'),
      ...validity(),
      publicKey: own.publicKey as never,
      signingKey: keys.privateKey as never,
      signingAlgorithm: algorithm,
      extensions: [
        new x509.SubjectAlternativeNameExtension([
          { type: 'ip', value: '127.0.0.1' },
          ...names.map((value) => ({ type: 'dns' as const, value })),
        ]),
      ],
    });
    return { cert: certificate.toString('pem'), key: await keyPem(own) };
  };
  return { ca: ca.toString('pem'), issue, signer: { subject: ca.subject, keys } };
}
