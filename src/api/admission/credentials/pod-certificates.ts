/**
 * Admission of PodCertificateRequests: request and certificate must have the same key, and a node may request only certificates
 * that its own pods mount. Source: Kubernetes documentation, "Certificates and Certificate Signing Requests".
 */
import { createPublicKey, type KeyObject, webcrypto, X509Certificate } from 'node:crypto';
import type { Pkcs10CertificateRequest } from '@peculiar/x509';
import { certificateLibrary } from '../../../machinery/access/certificate-library.ts';
import type { PodCertificateRequest } from '../../../machinery/kinds/kind-types.ts';
import type { Pod } from '../../../machinery/kinds/types.ts';
import { invalidValue } from '../../objects/field-errors.ts';
import { storedObject } from '../../objects/lookups.ts';
import { invalidObject } from '../../objects/refused-object.ts';
import { nodeNameOf } from '../../requests/authorization.ts';
import { isAbout, refusal } from '../lookups.ts';
import type { AdmissionContext, AdmissionPlugin, AdmissionRequest } from '../types.ts';
import { authorizeSigner } from './certificates.ts';

const group = 'certificates.k8s.io';
const plural = 'podcertificaterequests';
const curves = ['prime256v1', 'secp384r1', 'secp521r1'];
const rsaBits = [3072, 4096];

/** StatusError 403 or 422. */
export const podCertificates: AdmissionPlugin = {
  name: 'PodCertificateRequest',
  handles: (request) => isAbout(request, group, plural, ['CREATE']) || isAbout(request, group, plural, ['UPDATE'], 'status'),
  async validate(request, context) {
    const requested = request.object as PodCertificateRequest;
    if (request.operation === 'CREATE') {
      admitNode(requested, request, context);
      await checkRequest(requested, request);
      return;
    }
    authorizeSigner(request, context, 'sign', requested.spec.signerName);
    if (requested.status?.certificateChain) await checkCertificate(requested, request);
  },
};

function refuse({ target }: AdmissionRequest, field: string, detail: string) {
  return invalidObject(target.resolved.kind, target.name ?? '', [invalidValue(field, '<value omitted>', detail)]);
}

async function checkRequest({ spec }: PodCertificateRequest, request: AdmissionRequest): Promise<void> {
  const field = 'spec.stubPKCS10Request';
  const { Pkcs10CertificateRequest } = await certificateLibrary();
  let parsed: Pkcs10CertificateRequest;
  let key: KeyObject;
  try {
    parsed = new Pkcs10CertificateRequest(Buffer.from(spec.stubPKCS10Request, 'base64'));
    key = keyOf(parsed);
  } catch {
    throw refuse(request, field, 'must be a valid PKCS#10 CSR');
  }
  const { namedCurve = '', modulusLength = 0 } = key.asymmetricKeyDetails ?? {};
  if (key.asymmetricKeyType === 'ec') {
    if (!curves.includes(namedCurve)) throw refuse(request, field, 'elliptic public keys must use curve P256, P384, or P521');
  } else if (key.asymmetricKeyType === 'rsa') {
    if (!rsaBits.includes(modulusLength)) throw refuse(request, field, 'RSA keys must have modulus size 3072 or 4096');
  } else if (key.asymmetricKeyType !== 'ed25519') {
    throw refuse(request, field, 'unknown public key type; supported types are Ed25519, ECDSA, and RSA');
  }
  if (!(await parsed.verify(webcrypto as never))) throw refuse(request, field, 'invalid signature');
}

const keyOf = (request: Pkcs10CertificateRequest) =>
  createPublicKey({ key: Buffer.from(request.publicKey.rawData), format: 'der', type: 'spki' });

async function checkCertificate({ spec, status }: PodCertificateRequest, request: AdmissionRequest): Promise<void> {
  const field = 'status.certificateChain';
  const { Pkcs10CertificateRequest } = await certificateLibrary();
  let leaf: X509Certificate;
  try {
    leaf = new X509Certificate(status?.certificateChain ?? '');
  } catch {
    throw refuse(request, field, 'leaf certificate does not parse as valid X.509');
  }
  const wanted = keyOf(new Pkcs10CertificateRequest(Buffer.from(spec.stubPKCS10Request, 'base64')));
  if (!wanted.equals(leaf.publicKey)) {
    throw refuse(request, field, 'leaf certificate was not issued to the requested public key');
  }
  for (const [name, time] of [
    ['notBefore', leaf.validFromDate],
    ['notAfter', leaf.validToDate],
  ] as const) {
    if (Date.parse(String(status?.[name])) === time.getTime()) continue;
    const detail = `must be set to the ${name === 'notBefore' ? 'NotBefore' : 'NotAfter'} time encoded in the leaf certificate`;
    throw refuse(request, `status.${name}`, detail);
  }
}

function admitNode({ spec, metadata }: PodCertificateRequest, request: AdmissionRequest, { store }: AdmissionContext): void {
  const node = nodeNameOf(request.target.user);
  if (node === undefined) return;
  if (spec.nodeName !== node) throw refusal(request, `node "${node}" can only request certificates for pods on itself`);
  const pod = storedObject<Pod>(store, 'core/pods', `${metadata.namespace}/${spec.podName}`);
  if (!pod || pod.metadata.uid !== spec.podUID || pod.spec?.nodeName !== node) {
    throw refusal(request, `node "${node}" does not run pod "${spec.podName}" with this uid`);
  }
  if (pod.spec.serviceAccountName !== spec.serviceAccountName) {
    throw refusal(request, `pod "${spec.podName}" does not run as service account "${spec.serviceAccountName}"`);
  }
  const mounts = pod.spec.volumes?.some(({ projected }) =>
    projected?.sources?.some(({ podCertificate }) => podCertificate?.signerName === spec.signerName),
  );
  if (!mounts) throw refusal(request, `pod "${spec.podName}" mounts no certificate of signer "${spec.signerName}"`);
}
