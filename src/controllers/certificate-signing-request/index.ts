/**
 * Processes CertificateSigningRequests: approves authorized node requests, signs approved ones for the built-in signers with the
 * cluster CA, and deletes old ones.
 */

import type { CertificateSigningRequest } from '../../machinery/kinds/kind-types.ts';
import * as r from '../../machinery/resources/resources.ts';
import { isReason } from '../../machinery/values/status.ts';
import type { CertificateSigner, Controller, ControllerContext } from '../context.ts';
import { deleteObject, objectController } from '../queue-controller.ts';
import { approvalNeeds, clientSigner, nodeClientSigner, nodeServingSigner, refusalOf, restMs } from './plan.ts';

const signers = [clientSigner, nodeClientSigner, nodeServingSigner];

type Condition = NonNullable<NonNullable<CertificateSigningRequest['status']>['conditions']>[number];

export function certificateSigningRequestController(context: ControllerContext): Controller {
  const { client, clock, options } = context;
  const requests = context.informer(r.certificateSigningRequests);
  const controller = objectController(context, r.certificateSigningRequests, {
    name: 'certificate-signing-request',
    concurrency: 2,
    reconcile,
  });
  requests.onChange(({ object }) => controller.queue.add(object.metadata.name));

  async function reconcile(request: CertificateSigningRequest, signal: AbortSignal): Promise<void> {
    if (request.metadata.deletionTimestamp) return;
    const leftMs = restMs(request, clock.wallMs());
    try {
      if (leftMs === 0) return await deleteObject(client, r.certificateSigningRequests, request, { signal });
      controller.queue.addAfter(request.metadata.name, leftMs);
      const { certificates } = options;
      if (certificates && signers.includes(request.spec.signerName)) await decide(request, certificates, signal);
    } catch (error) {
      // A concurrent write won, and it triggers the next reconcile.
      if (!isReason(error, 'NotFound') && !isReason(error, 'Conflict')) throw error;
    }
  }

  async function decide(request: CertificateSigningRequest, certificates: CertificateSigner, signal: AbortSignal): Promise<void> {
    const { spec, status } = request;
    const has = (type: string) => status?.conditions?.some((condition) => condition.type === type) ?? false;
    if (status?.certificate || has('Denied') || has('Failed')) return;
    const pem = Buffer.from(spec.request, 'base64').toString('latin1');
    const requested = await certificates.read(pem);
    if (!has('Approved')) {
      const permission = requested && approvalNeeds(spec, requested);
      if (permission && (await isAllowed(spec, permission, signal))) await approve(request, signal);
      return;
    }
    const refusal = requested
      ? refusalOf(spec, requested, certificates.reservedNames)
      : 'the certificate request cannot be parsed';
    if (refusal !== undefined) return update(request, 'status', [failed(refusal)], {}, signal);
    const { usages = [], expirationSeconds, username = '' } = spec;
    const wanted = { usages, request: { uid: request.metadata.uid ?? '', username } };
    const certificate = await certificates.sign(pem, { ...wanted, ...(expirationSeconds != null && { expirationSeconds }) });
    await update(request, 'status', [], { certificate: Buffer.from(certificate).toString('base64') }, signal);
  }

  async function isAllowed(spec: CertificateSigningRequest['spec'], subresource: string, signal: AbortSignal): Promise<boolean> {
    const { username = '', groups = [], uid, extra } = spec;
    const review = {
      metadata: {},
      spec: {
        user: username,
        groups,
        ...(uid && { uid }),
        ...(extra && { extra }),
        resourceAttributes: { group: 'certificates.k8s.io', resource: 'certificatesigningrequests', verb: 'create', subresource },
      },
    };
    const { status } = await client.create(r.subjectAccessReviews, review, { signal });
    return status?.allowed === true;
  }

  async function approve(request: CertificateSigningRequest, signal: AbortSignal): Promise<void> {
    const message = 'Auto approving kubelet client certificate after SubjectAccessReview.';
    const condition = { type: 'Approved', status: 'True', reason: 'AutoApproved', message };
    await update(request, 'approval', [condition], {}, signal);
  }

  async function update(
    request: CertificateSigningRequest,
    subresource: 'approval' | 'status',
    more: Condition[],
    status: object,
    signal: AbortSignal,
  ): Promise<void> {
    const conditions = [...(request.status?.conditions ?? []), ...more];
    const next = { ...request, status: { ...request.status, ...status, conditions } };
    await client.update(r.certificateSigningRequests, next, { subresource, signal });
  }

  return controller;
}

const failed = (message: string): Condition => ({ type: 'Failed', status: 'True', reason: 'SignerValidationFailure', message });
