/**
 * Admission of CertificateSigningRequests and ClusterTrustBundles: authorizes actions for a signer, and rejects requests for the
 * group system:masters. Source: Kubernetes documentation, "Certificate Signing Requests".
 */

import { errorMessage } from '../../../lib/errors.ts';
import { certificateLibrary } from '../../../machinery/access/certificate-library.ts';
import type { CertificateSigningRequest, ClusterTrustBundle } from '../../../machinery/kinds/kind-types.ts';
import { sameJson } from '../../../machinery/values/same-json.ts';
import { mastersGroup } from '../../requests/authorization.ts';
import { isAbout, refusal } from '../lookups.ts';
import type { AdmissionContext, AdmissionPlugin, AdmissionRequest } from '../types.ts';

const group = 'certificates.k8s.io';
export const clientSigner = 'kubernetes.io/kube-apiserver-client';

/** StatusError 403. */
export const certificateApproval: AdmissionPlugin = {
  name: 'CertificateApproval',
  handles: (request) => isAbout(request, group, 'certificatesigningrequests', ['UPDATE'], 'approval'),
  validate: (request, context) => authorizeSigner(request, context, 'approve', signerOf(request)),
};

/** StatusError 403. Only for writes that issue a certificate or change its conditions. */
export const certificateSigning: AdmissionPlugin = {
  name: 'CertificateSigning',
  handles: (request) => isAbout(request, group, 'certificatesigningrequests', ['UPDATE'], 'status'),
  validate(request, context) {
    const [next, before] = [request.object, request.oldObject].map((object) => (object as CertificateSigningRequest).status);
    const isSame = sameJson(next?.certificate, before?.certificate) && sameJson(next?.conditions ?? [], before?.conditions ?? []);
    if (!isSame) authorizeSigner(request, context, 'sign', signerOf(request));
  },
};

/** StatusError 403. */
export const certificateSubjectRestriction: AdmissionPlugin = {
  name: 'CertificateSubjectRestriction',
  handles: (request) => isAbout(request, group, 'certificatesigningrequests', ['CREATE']),
  async validate(request) {
    const { spec } = request.object as CertificateSigningRequest;
    if (spec.signerName !== clientSigner || !(await organizationsOf(request, spec.request)).includes(mastersGroup)) return;
    throw refusal(request, `use of ${clientSigner} signer with ${mastersGroup} group is not allowed`);
  },
};

/** StatusError 403. Writing a signer's trust bundle requires permission to attest for the signer. */
export const clusterTrustBundleAttest: AdmissionPlugin = {
  name: 'ClusterTrustBundleAttest',
  handles: (request) => isAbout(request, group, 'clustertrustbundles', ['CREATE', 'UPDATE']),
  validate(request, context) {
    const { signerName } = (request.object as ClusterTrustBundle).spec;
    if (signerName) authorizeSigner(request, context, 'attest', signerName);
  },
};

const signerOf = ({ oldObject }: AdmissionRequest) => (oldObject as CertificateSigningRequest).spec.signerName;

/** StatusError 403 unless the user is authorized for this signer, or for all signers of its domain. */
export function authorizeSigner(
  request: AdmissionRequest,
  { access }: AdmissionContext,
  verb: 'approve' | 'attest' | 'sign',
  signerName: string,
): void {
  const { user } = request.target;
  const may = (name: string) => access.authorizer.decide({ user, verb, group, resource: 'signers', name }).allowed;
  if (may(signerName) || may(`${signerName.split('/')[0]}/*`)) return;
  const what = verb === 'attest' ? 'for' : 'requests with';
  throw refusal(request, `user not permitted to ${verb} ${what} signerName ${JSON.stringify(signerName)}`);
}

async function organizationsOf(request: AdmissionRequest, encoded: string): Promise<string[]> {
  const { Pkcs10CertificateRequest } = await certificateLibrary();
  try {
    const pem = Buffer.from(encoded, 'base64').toString('latin1');
    return new Pkcs10CertificateRequest(pem).subjectName.getField('O');
  } catch (error) {
    throw refusal(request, `failed to parse CSR: ${errorMessage(error)}`);
  }
}
