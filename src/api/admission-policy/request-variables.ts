/** Values of the variables that policy expressions can use. Their types are in ../expressions/declarations.ts. */
import { CelAuthorizer, type CelAuthorizerDecision, type CelAuthorizerRequest, CelResourceCheck } from '../../cel/index.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { type FieldRequirement, parseFieldSelector } from '../../machinery/objects/selectors.ts';
import { groupOf, type KindVersion } from '../../machinery/resources/kind.ts';
import { StatusError } from '../../machinery/values/status.ts';
import { serviceAccountUserName } from '../access/rbac/role-index.ts';
import { serviceAccountGroups } from '../access/tokens/service-account-tokens.ts';
import type { AdmissionRequest } from '../admission/types.ts';
import { fromStorage } from '../objects/stored-objects.ts';
import type { Authorizer } from '../requests/authorization.ts';
import type { User } from '../requests/user.ts';

export interface RequestFacts {
  request: AdmissionRequest;
  /** The version in which expressions see the objects. */
  version: KindVersion;
  authorizer: Authorizer;
}

/** The objects of the request in that version. The body of a subresource with its own type stays unchanged. */
export function objectsIn({
  request,
  version,
}: Omit<RequestFacts, 'authorizer'>): Pick<AdmissionRequest, 'object' | 'oldObject'> {
  const resolved = { kind: request.target.resolved.kind, version };
  const shown = (object: KubeObject | undefined) =>
    object?.kind === resolved.kind.kind ? fromStorage(resolved, object) : object;
  return { object: shown(request.object), oldObject: shown(request.oldObject) };
}

/** The variables' values, computed only if the expression declares them. */
export function requestValues(facts: RequestFacts): Record<string, unknown> {
  const { request, authorizer } = facts;
  const { object, oldObject } = objectsIn(facts);
  const { user, resolved, namespace, name, subresource } = request.target;
  const root = () => new CelAuthorizer((request) => respond(authorizer, user, request));
  return {
    object: object ?? null,
    oldObject: oldObject ?? null,
    request: () => requestValue(facts),
    authorizer: root,
    'authorizer.requestResource': () =>
      new CelResourceCheck(root(), {
        group: resolved.kind.group,
        resource: resolved.kind.plural,
        subresource: subresource ?? '',
        namespace: namespace ?? '',
        name: name ?? '',
      }),
  };
}

function requestValue({ request, version }: RequestFacts): Record<string, unknown> {
  const { operation, target, object, oldObject, dryRun, options } = request;
  const { resolved, namespace, name, subresource = '', user } = target;
  const { kind } = resolved;
  const kindName = (object ?? oldObject)?.kind ?? kind.kind;
  const kindIn = (at: KindVersion) => ({ group: groupOf(kind, at), version: at.name, kind: kindName });
  const resourceIn = (at: KindVersion) => ({ group: groupOf(kind, at), version: at.name, resource: kind.plural });
  const { warnings: _, ...reported } = options as Record<string, unknown>;
  return {
    kind: kindIn(version),
    resource: resourceIn(version),
    subResource: subresource,
    requestKind: kindIn(resolved.version),
    requestResource: resourceIn(resolved.version),
    requestSubResource: subresource,
    name: name ?? '',
    // A Namespace belongs to itself.
    namespace: (kind.group === '' && kind.kind === 'Namespace' ? name : namespace) ?? '',
    operation,
    userInfo: userInfoOf(user.inAdmission ?? user),
    dryRun,
    options: reported,
  };
}

function respond(authorizer: Authorizer, user: User, request: CelAuthorizerRequest): CelAuthorizerDecision {
  const { serviceAccount, verb } = request;
  const requested = serviceAccount ? serviceAccountUser(serviceAccount) : user;
  if ('path' in request) return authorizer.decidePath({ user: requested, verb, path: request.path });
  const { group, resource, subresource, namespace, name, fieldSelector } = request;
  return authorizer.decide({
    user: requested,
    verb,
    group,
    resource,
    subresource: subresource || undefined,
    namespace: namespace || undefined,
    name: name || undefined,
    fieldSelector: requirementsOf(fieldSelector),
  });
}

/** An empty selector does not restrict anything. */
function requirementsOf(text: string): FieldRequirement[] {
  try {
    return parseFieldSelector(text);
  } catch (error) {
    if (error instanceof StatusError) return [];
    throw error;
  }
}

function serviceAccountUser({ namespace, name }: { namespace: string; name: string }): User {
  return { name: serviceAccountUserName(namespace, name), groups: serviceAccountGroups(namespace) };
}

const userInfoOf = ({ name, uid = '', groups, extra = {} }: User) => ({ username: name, uid, groups, extra });
