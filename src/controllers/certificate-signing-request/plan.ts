/**
 * Decides which certificates the cluster signs, and how long their requests are kept. Pure. Source: Kubernetes documentation, "Certificate
 * Signing Requests", signers.
 */

import { nodesGroup } from '../../machinery/access/credentials.ts';
import type { CertificateSigningRequest } from '../../machinery/kinds/kind-types.ts';
import type { RequestedCertificate } from '../context.ts';

export const clientSigner = 'kubernetes.io/kube-apiserver-client';
export const nodeClientSigner = 'kubernetes.io/kube-apiserver-client-kubelet';
export const nodeServingSigner = 'kubernetes.io/kubelet-serving';

const mastersGroup = 'system:masters';
const nodeUserPrefix = 'system:node:';
const hourMs = 3_600_000;
/** Retention of undecided or unsigned requests, and of decided ones. */
export const keptMs = { pending: 24 * hourMs, decided: hourMs };

/** Why a built-in signer must not sign the request, if at all. `reserved` are common names that are never issued. */
export function refusalOf(
  { signerName, usages = [] }: CertificateSigningRequest['spec'],
  request: RequestedCertificate,
  reserved: readonly string[],
): string | undefined {
  const { commonName, organizations, dnsNames, ipAddresses, emailAddresses, uris } = request;
  const names = dnsNames.length + ipAddresses.length;
  const others = emailAddresses.length + uris.length;
  if (commonName === '') return 'subject common name is required';
  if (reserved.includes(commonName)) return `the common name ${commonName} is reserved`;
  if (organizations.includes(mastersGroup)) return `use of the group ${mastersGroup} is not allowed`;
  if (signerName === clientSigner) {
    return usagesAre(usages, ['client auth'], ['digital signature', 'key encipherment'])
      ? undefined
      : 'usages must be client auth, and may be digital signature and key encipherment';
  }
  if (organizations.length !== 1 || organizations[0] !== nodesGroup) return `subject organization is not ${nodesGroup}`;
  if (!commonName.startsWith(nodeUserPrefix) || commonName === nodeUserPrefix) {
    return `subject common name does not begin with ${nodeUserPrefix}`;
  }
  if (signerName === nodeClientSigner) {
    if (names + others > 0) return 'DNS, IP, email and URI subjectAltNames are not allowed';
    return usagesAre(usages, ['client auth', 'digital signature'], ['key encipherment'])
      ? undefined
      : 'usages did not match client auth, digital signature and, if wanted, key encipherment';
  }
  if (others > 0) return 'email and URI subjectAltNames are not allowed';
  if (names === 0) return 'at least one DNS or IP subjectAltName is required';
  return usagesAre(usages, ['server auth', 'digital signature'], ['key encipherment'])
    ? undefined
    : 'usages did not match server auth, digital signature and, if wanted, key encipherment';
}

function usagesAre(given: readonly string[], needed: readonly string[], allowed: readonly string[]): boolean {
  return needed.every((usage) => given.includes(usage)) && given.every((usage) => [...needed, ...allowed].includes(usage));
}

/** The permission that auto-approves a node's own request; undefined for other requests. */
export function approvalNeeds(spec: CertificateSigningRequest['spec'], request: RequestedCertificate) {
  if (spec.signerName !== nodeClientSigner || refusalOf(spec, request, []) !== undefined) return undefined;
  return spec.username === request.commonName ? 'selfnodeclient' : 'nodeclient';
}

/** Milliseconds until the request is deleted; 0: now. */
export function restMs({ metadata, status }: CertificateSigningRequest, nowMs: number): number {
  const conditions = status?.conditions ?? [];
  const times = conditions.flatMap(({ type, lastUpdateTime }) =>
    ['Approved', 'Denied', 'Failed'].includes(type) && lastUpdateTime ? [Date.parse(String(lastUpdateTime))] : [],
  );
  // An approved, unsigned request is retained as long as a pending one.
  const approvedOnly = conditions.length > 0 && conditions.every(({ type }) => type === 'Approved') && !status?.certificate;
  const sinceMs = times.length > 0 && !approvedOnly ? Math.max(...times) : Date.parse(String(metadata.creationTimestamp));
  const kept = times.length > 0 && !approvedOnly ? keptMs.decided : keptMs.pending;
  return Math.max(0, sinceMs + kept - nowMs);
}
