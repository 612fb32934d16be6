/** Creates AdmissionReview requests, v1 and v1beta1, and checks the responses. Pure. */

import { isObject } from '../../lib/collections/json.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { groupOf, type KindVersion } from '../../machinery/resources/kind.ts';
import { failure, type Status, type StatusError } from '../../machinery/values/status.ts';
import { hasOwnForm } from '../admission/changed-object.ts';
import { isNamespaceKind } from '../admission/namespaces/namespace-lifecycle.ts';
import type { AdmissionRequest } from '../admission/types.ts';
import { ApiError } from '../errors.ts';
import { fromStorage } from '../objects/stored-objects.ts';
import { reviewVersions } from '../objects/webhook-client.ts';
import type { GroupVersionKind } from '../openapi/schemas.ts';
import { userInfo } from '../requests/user.ts';
import { subresourceForm } from '../subresource-table.ts';
import type { GroupVersionResource, Hook, Phase, ReviewRequest, ReviewResponse } from './types.ts';

const group = 'admission.k8s.io';
const optionKinds: Record<string, string> = { CREATE: 'CreateOptions', UPDATE: 'UpdateOptions', DELETE: 'DeleteOptions' };

/** The webhook's most preferred supported version. */
export function reviewVersion({ webhook }: Hook): string {
  const version = webhook.admissionReviewVersions?.find((name) => reviewVersions.includes(name));
  if (version) return version;
  throw new ApiError('HookFailed', 'webhook does not accept known AdmissionReview versions (v1, v1beta1)');
}

export function reviewRequest(request: AdmissionRequest, version: KindVersion, uid: string): ReviewRequest {
  const { target, operation, dryRun } = request;
  const { subresource, name } = target;
  const user = target.user.inAdmission ?? target.user;
  const { kind } = target.resolved;
  const namespace = isNamespaceKind(kind) ? name : target.namespace;
  const requested = target.resolved.version;
  const seen = (object: KubeObject | undefined) => (object ? shownObject(request, version, object) : null);
  return {
    uid,
    kind: kindOf(request, version),
    resource: resourceOf(request, version),
    ...(subresource ? { subResource: subresource } : {}),
    requestKind: kindOf(request, requested),
    requestResource: resourceOf(request, requested),
    ...(subresource ? { requestSubResource: subresource } : {}),
    name,
    ...(namespace ? { namespace } : {}),
    operation,
    userInfo: userInfo(user),
    object: seen(request.object),
    oldObject: seen(request.oldObject),
    dryRun,
    options: optionsOf(request),
  };
}

function kindOf(request: AdmissionRequest, version: KindVersion): GroupVersionKind {
  const { kind } = request.target.resolved;
  const { subresource } = request.target;
  const own = { group: groupOf(kind, version), version: version.name, kind: kind.kind };
  if (!subresource || hasOwnForm(request)) return own;
  const form = subresourceForm(kind, subresource);
  return { group: form.group ?? own.group, version: form.version ?? own.version, kind: form.kind };
}

function resourceOf({ target }: AdmissionRequest, version: KindVersion): GroupVersionResource {
  const { kind } = target.resolved;
  return { group: groupOf(kind, version), version: version.name, resource: kind.plural };
}

function shownObject(request: AdmissionRequest, version: KindVersion, object: KubeObject): KubeObject {
  if (hasOwnForm(request)) return fromStorage({ kind: request.target.resolved.kind, version }, object);
  const { group: own, version: name, kind } = kindOf(request, version);
  return { ...object, apiVersion: own ? `${own}/${name}` : name, kind };
}

function optionsOf({ operation, options, dryRun }: AdmissionRequest): object | null {
  const kind = optionKinds[operation];
  if (!kind) return null;
  const { warnings: _, defaultManager: __, dryRun: ___, ...said } = options as Record<string, unknown>;
  return { kind, apiVersion: 'meta.k8s.io/v1', ...said, ...(dryRun ? { dryRun: ['All'] } : {}) };
}

export function reviewBody(version: string, request: ReviewRequest): object {
  return { kind: 'AdmissionReview', apiVersion: `${group}/${version}`, request };
}

/** Reads the response. Throws ApiError 'HookFailed' when it does not match the request. */
export function readReview(result: unknown, request: { version: string; uid: string; phase: Phase }): ReviewResponse {
  const { version, uid, phase } = request;
  const refuse = (why: string) => new ApiError('HookFailed', `received invalid webhook response: ${why}`);
  if (!isObject(result) || !isObject(result.response)) throw refuse('webhook response was absent');
  const response = result.response as ReviewResponse;
  if (version !== 'v1') return { ...response, ...(response.patch ? { patchType: 'JSONPatch' } : {}) };
  const got = `${String(result.apiVersion ?? '')}, Kind=${String(result.kind ?? '')}`;
  if (response.uid !== uid) {
    throw refuse(`expected response.uid=${JSON.stringify(uid)}, got ${JSON.stringify(response.uid ?? '')}`);
  }
  const wanted = `${group}/v1, Kind=AdmissionReview`;
  if (got !== wanted) throw refuse(`expected webhook response of ${wanted}, got ${got}`);
  if (phase === 'validating' && response.patch) throw refuse('validating webhook may not return response.patch');
  if (phase === 'validating' && response.patchType) throw refuse('validating webhook may not return response.patchType');
  if (response.patch && !response.patchType) {
    throw refuse('webhook returned response.patch but not response.patchType');
  }
  if (response.patchType && !response.patch) {
    throw refuse('webhook returned response.patchType but not response.patch');
  }
  return response;
}

/** The error for a caller whose request was denied. */
export function deniedBy(name: string, status: ReviewResponse['status']): StatusError {
  const { message, reason, details } = status ?? {};
  const code = Math.max(400, status?.code ?? 0);
  const why = message || reason ? `: ${message || reason}` : ' without explanation';
  const denied = `admission webhook ${JSON.stringify(name)} denied the request${why}`;
  return failure(code, reason as NonNullable<Status['reason']>, denied, details);
}
