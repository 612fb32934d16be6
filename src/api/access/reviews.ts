/** Responds to access reviews (who am I, may I do this). They are computed, never stored. */

import type { KubeObject } from '../../machinery/kinds/types.ts';
import type { FieldRequirement } from '../../machinery/objects/selectors.ts';
import { badRequest, type FieldError, invalid } from '../../machinery/values/status.ts';
import { timestamp } from '../../machinery/values/timestamps.ts';
import { fromStorage } from '../objects/stored-objects.ts';
import { type Decision, nodeNameOf } from '../requests/authorization.ts';
import { checkIdentity, decodeInput } from '../requests/object-input.ts';
import type { Outcome, Target, WriteOptions } from '../requests/types.ts';
import type { User } from '../requests/user.ts';
import { type OtherTokens, userOfOtherToken } from './authentication.ts';
import { missingRoles } from './rbac/authorizer.ts';
import type { Access } from './rbac/escalation.ts';
import { apiAudiences, type ServiceAccountTokens } from './tokens/service-account-tokens.ts';

interface ResourceAttributes {
  namespace?: string;
  verb?: string;
  group?: string;
  resource?: string;
  subresource?: string;
  name?: string;
  fieldSelector?: FieldSelectorAttributes;
}

interface FieldSelectorAttributes {
  requirements?: { key?: string; operator?: string; values?: string[] }[];
}

interface AccessSpec {
  user?: string;
  groups?: string[];
  uid?: string;
  extra?: Record<string, string[]>;
  resourceAttributes?: ResourceAttributes;
  nonResourceAttributes?: { path?: string; verb?: string };
}

export interface ReviewContext extends OtherTokens {
  access: Access;
  tokens: ServiceAccountTokens;
}

type Review = KubeObject & { spec?: object; status?: object };
/** Returns the status of the review. */
type Reviewer = (context: ReviewContext, target: Target, review: Review) => object | Promise<object>;

const responses: Record<string, Reviewer> = {
  SelfSubjectReview: (_, { user }) => ({ userInfo: userInfo(user) }),
  TokenReview: reviewToken,
  SelfSubjectAccessReview: (context, { user, signal }, { spec }) => {
    const requested = (spec ?? {}) as AccessSpec;
    refuse('SelfSubjectAccessReview', attributeErrors(requested));
    return reviewAccess(context, user, requested, signal);
  },
  SubjectAccessReview: (context, { signal }, { spec }) => {
    const requested = (spec ?? {}) as AccessSpec;
    refuse('SubjectAccessReview', [...attributeErrors(requested), ...subjectErrors(requested)]);
    return reviewAccess(context, userOf(requested), requested, signal);
  },
  LocalSubjectAccessReview: (context, { namespace, signal }, { spec }) => {
    const requested = (spec ?? {}) as AccessSpec;
    refuse('LocalSubjectAccessReview', [
      ...attributeErrors(requested),
      ...subjectErrors(requested),
      ...localErrors(requested, namespace),
    ]);
    return reviewAccess(context, userOf(requested), requested, signal);
  },
  SelfSubjectRulesReview: (context, { user }, { spec }) => {
    const { namespace = '' } = (spec ?? {}) as { namespace?: string };
    if (namespace === '') throw badRequest('no namespace on request');
    return rulesOf(context, user, namespace);
  },
};

export function isReview(target: Target): boolean {
  const { group, kind } = target.resolved.kind;
  return (group === 'authentication.k8s.io' || group === 'authorization.k8s.io') && kind in responses;
}

/** May change `body`. */
export async function serveReview(
  context: ReviewContext,
  target: Target,
  body: unknown,
  options: WriteOptions,
): Promise<Outcome> {
  const review = decodeInput(target.resolved, body, options) as Review;
  checkIdentity(target, review);
  const response = responses[target.resolved.kind.kind] as Reviewer;
  const { apiVersion, kind, metadata, spec } = review;
  const status = await response(context, target, review);
  const creationTimestamp = timestamp(context.clock.wallMs());
  const shown = { apiVersion, kind, metadata: { ...metadata, creationTimestamp }, ...(spec ? { spec } : {}), status };
  return { code: 201, object: fromStorage(target.resolved, shown as Review) };
}

function userInfo({ name, uid, groups, extra }: User): object {
  const more = extra && Object.keys(extra).length > 0 ? { extra } : {};
  return { username: name, ...(uid ? { uid } : {}), groups, ...more };
}

async function reviewToken(context: ReviewContext, target: Target, { spec }: Review): Promise<object> {
  const { token = '', audiences = [] } = (spec ?? {}) as { token?: string; audiences?: string[] };
  if (token === '') throw badRequest('token is required for TokenReview in authentication');
  const wanted = audiences.length > 0 ? audiences : apiAudiences;
  const newcomer = wanted.some((audience) => apiAudiences.includes(audience))
    ? await userOfOtherToken(context, token, target.signal)
    : undefined;
  if (newcomer && 'why' in newcomer) return { user: {}, error: `[invalid bearer token, oidc: ${newcomer.why}]` };
  const verified = newcomer
    ? { user: newcomer, audiences: wanted.filter((audience) => apiAudiences.includes(audience)) }
    : await context.tokens.verify(token, wanted, target.signal);
  if (!verified) return { user: {}, error: 'invalid bearer token' };
  return {
    authenticated: true,
    user: userInfo(verified.user),
    audiences: audiences.length > 0 ? verified.audiences : apiAudiences.slice(0, 1),
  };
}

function userOf({ user = '', groups = [], uid, extra }: AccessSpec): User {
  return { name: user, groups, ...(uid ? { uid } : {}), ...(extra ? { extra } : {}) };
}

/** Only equality requirements affect the decision. */
function requirementsOf({ requirements = [] }: FieldSelectorAttributes = {}): FieldRequirement[] {
  return requirements.flatMap(({ key, operator, values: [value, ...others] = [] }) =>
    key && operator === 'In' && value !== undefined && others.length === 0 ? [{ field: key, operator: '=', value }] : [],
  );
}

async function reviewAccess(context: ReviewContext, user: User, requested: AccessSpec, signal?: AbortSignal): Promise<object> {
  const { access, store, tokens } = context;
  // Another node may have recorded the token a moment ago.
  if (tokens.issued.refuses(user)) await store.barrier(signal);
  if (tokens.issued.refuses(user)) return { allowed: false, denied: true, reason: 'the token of this user was revoked' };
  if (access.isRevoked?.(user)) return { allowed: false, denied: true, reason: 'the certificate of this user was revoked' };
  const { resourceAttributes: of, nonResourceAttributes: path } = requested;
  const decision: Decision = of
    ? access.authorizer.decide({
        user,
        verb: of.verb ?? '',
        group: of.group ?? '',
        resource: of.resource ?? '',
        subresource: of.subresource || undefined,
        namespace: of.namespace || undefined,
        name: of.name || undefined,
        fieldSelector: requirementsOf(of.fieldSelector),
      })
    : access.authorizer.decidePath({ user, verb: path?.verb ?? '', path: path?.path ?? '' });
  return { allowed: decision.allowed, ...(decision.reason ? { reason: decision.reason } : {}) };
}

function rulesOf({ access }: ReviewContext, user: User, namespace: string): object {
  const rules = access.authorizer.rulesFor(user, namespace);
  const isAgent = nodeNameOf(user) !== undefined;
  // An agent's permissions depend on the pods on its node.
  const unknown = isAgent ? 'node authorizer does not support user rule resolution' : '';
  const evaluationError = [unknown, missingRoles(access.roles, user, namespace)].filter(Boolean).join(', ');
  return {
    resourceRules: rules
      .filter(({ resources }) => resources?.length)
      .map(({ verbs, apiGroups, resources, resourceNames }) => ({ verbs, apiGroups, resources, resourceNames })),
    nonResourceRules: rules
      .filter(({ nonResourceURLs }) => nonResourceURLs?.length)
      .map(({ verbs, nonResourceURLs }) => ({ verbs, nonResourceURLs })),
    incomplete: isAgent,
    ...(evaluationError && { evaluationError }),
  };
}

function refuse(kind: string, errors: FieldError[]): void {
  if (errors.length > 0) throw invalid('authorization.k8s.io', kind, '', errors);
}

function attributeErrors({ resourceAttributes, nonResourceAttributes }: AccessSpec): FieldError[] {
  if (resourceAttributes && nonResourceAttributes) {
    const detail = 'cannot be specified in combination with resourceAttributes';
    return [{ type: 'Invalid', field: 'spec.nonResourceAttributes', value: nonResourceAttributes, detail }];
  }
  if (resourceAttributes || nonResourceAttributes) return [];
  const detail = 'exactly one of nonResourceAttributes or resourceAttributes must be specified';
  return [{ type: 'Invalid', field: 'spec.resourceAttributes', value: null, detail }];
}

function subjectErrors({ user = '', groups = [] }: AccessSpec): FieldError[] {
  if (user !== '' || groups.length > 0) return [];
  return [{ type: 'Invalid', field: 'spec.user', value: user, detail: 'at least one of user or group must be specified' }];
}

function localErrors({ resourceAttributes, nonResourceAttributes }: AccessSpec, namespace: string | undefined): FieldError[] {
  if (nonResourceAttributes) {
    const detail = 'disallowed on this kind of request';
    return [{ type: 'Invalid', field: 'spec.nonResourceAttributes', value: nonResourceAttributes, detail }];
  }
  const requested = resourceAttributes?.namespace ?? '';
  if (requested === namespace) return [];
  return [
    { type: 'Invalid', field: 'spec.resourceAttributes.namespace', value: requested, detail: 'must match metadata.namespace' },
  ];
}
