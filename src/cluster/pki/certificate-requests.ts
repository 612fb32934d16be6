/** Parses CSRs (PKCS #10) and signs them with the cluster's CA. The controller decides which may be signed. */
import { webcrypto } from 'node:crypto';
import type { Pkcs10CertificateRequest } from '@peculiar/x509';
import { frontProxyName } from '../../api/aggregation/front-proxy.ts';
import type { CertificateSigner } from '../../controllers/index.ts';
import { type CertificateLibrary, certificateLibrary } from '../../machinery/access/certificate-library.ts';
import type { CaRecord } from '../../records/cluster-records.ts';
import { type PkiHost, signCertificate } from '../../records/pki.ts';

/** The maximum lifetime of a requested certificate. Longer ones are capped to it, and to the CA's. */
const secondsMax = 365 * 86_400;
const alternativeNamesId = '2.5.29.17';

/** `record` stores a client certificate in the registry before it is handed out. */
export function certificateSigner(
  ca: CaRecord,
  host: PkiHost,
  record: (cert: string, ca: string, request?: { uid: string; username: string }) => Promise<void>,
): CertificateSigner {
  return {
    reservedNames: [frontProxyName],

    async read(pem) {
      const x509 = await certificateLibrary();
      const request = parsed(x509, pem);
      // The signature proves possession of the private key. Other libraries in the process may set another default provider.
      if (!request || !(await request.verify(webcrypto as never))) return undefined;
      const names = alternativeNames(x509, request)?.names.items ?? [];
      const namesOfType = (type: string) => names.filter((name) => name.type === type).map(({ value }) => value);
      const known = ['dns', 'ip', 'email', 'url'];
      // A request with an unknown type of name is not signed.
      if (names.some(({ type }) => !known.includes(type))) return undefined;
      const commonNames = request.subjectName.getField('CN');
      return {
        // With several common names it would be unclear which one counts.
        commonName: commonNames.length === 1 ? (commonNames[0] ?? '') : '',
        organizations: request.subjectName.getField('O'),
        dnsNames: namesOfType('dns'),
        ipAddresses: namesOfType('ip'),
        emailAddresses: namesOfType('email'),
        uris: namesOfType('url'),
      };
    },

    async sign(pem, { usages, expirationSeconds = secondsMax, request: origin }) {
      const x509 = await certificateLibrary();
      const { clientAuth, serverAuth } = x509.ExtendedKeyUsage;
      const { digitalSignature, keyEncipherment } = x509.KeyUsageFlags;
      const request = parsed(x509, pem);
      if (!request) throw new TypeError('cannot sign an unparsable certificate request');
      const names = alternativeNames(x509, request);
      const extended = [
        ...(usages.includes('client auth') ? [clientAuth] : []),
        ...(usages.includes('server auth') ? [serverAuth] : []),
      ];
      const flags = (usages.includes('key encipherment') ? keyEncipherment : 0) | digitalSignature;
      const signedBy = { ...ca };
      const own = [new x509.KeyUsagesExtension(flags, true), new x509.ExtendedKeyUsageExtension(extended)];
      const requested = {
        subject: new Uint8Array(request.subjectName.toArrayBuffer()),
        publicKey: new Uint8Array(request.publicKey.rawData),
        seconds: Math.min(expirationSeconds, secondsMax),
        extensions: [...own, ...(names ? [names] : [])].map(({ rawData }) => new Uint8Array(rawData)),
      };
      const certificate = signCertificate(signedBy, requested, host);
      if (usages.includes('client auth')) await record(certificate, signedBy.cert, origin);
      return certificate;
    },
  };
}

function alternativeNames(x509: CertificateLibrary, request: Pkcs10CertificateRequest) {
  const extension = request.getExtension(alternativeNamesId);
  return extension ? new x509.SubjectAlternativeNameExtension(extension.rawData) : undefined;
}

function parsed(x509: CertificateLibrary, pem: string): Pkcs10CertificateRequest | undefined {
  try {
    return new x509.Pkcs10CertificateRequest(pem);
  } catch {
    // The controller reports it in the request's conditions.
    return undefined;
  }
}
