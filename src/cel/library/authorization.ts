/** The authorizer in expressions: `authorizer.group('apps').resource('deployments').namespace('x').check('create').allowed()`. */
import { isDns1123Label, isDns1123Subdomain } from '../../machinery/values/names.ts';
import { evaluationError } from '../errors.ts';
import { type Overload, overload } from '../functions.ts';
import { CelOpaque } from '../values.ts';

/** An authorization check. `serviceAccount` is set when the subject is not the requesting user. */
export type CelAuthorizerRequest = { verb: string; serviceAccount?: { namespace: string; name: string } } & (
  | { path: string }
  | {
      group: string;
      resource: string;
      subresource: string;
      namespace: string;
      name: string;
      fieldSelector: string;
      labelSelector: string;
    }
);

export interface CelAuthorizerDecision {
  allowed: boolean;
  reason: string;
  /** Set when the check failed. */
  error?: string;
}

/** Synchronous, because authorization uses only memory. */
export type Authorize = (request: CelAuthorizerRequest) => CelAuthorizerDecision;

type ServiceAccount = { namespace: string; name: string } | undefined;
type ResourceFields = Omit<Extract<CelAuthorizerRequest, { group: string }>, 'verb' | 'serviceAccount'>;

abstract class Check extends CelOpaque {
  readonly authorize: Authorize;
  readonly serviceAccount: ServiceAccount;

  constructor(authorize: Authorize, serviceAccount?: ServiceAccount) {
    super();
    this.authorize = authorize;
    this.serviceAccount = serviceAccount;
  }

  get form(): string {
    return JSON.stringify([this.serviceAccount, this.subject]);
  }

  protected abstract readonly subject: unknown;
}

/** The value of the variable `authorizer`. */
export class CelAuthorizer extends Check {
  readonly typeName = 'kubernetes.authorization.Authorizer';
  protected readonly subject = '';
}

class PathCheck extends Check {
  readonly typeName = 'kubernetes.authorization.PathCheck';
  readonly subject: string;

  constructor(from: Check, path: string) {
    super(from.authorize, from.serviceAccount);
    this.subject = path;
  }
}

class GroupCheck extends Check {
  readonly typeName = 'kubernetes.authorization.GroupCheck';
  readonly subject: string;

  constructor(from: Check, group: string) {
    super(from.authorize, from.serviceAccount);
    this.subject = group;
  }
}

/** A check of one resource; the variable `authorizer.requestResource` is one, too. */
export class CelResourceCheck extends Check {
  readonly typeName = 'kubernetes.authorization.ResourceCheck';
  readonly subject: ResourceFields;

  constructor(from: Check, fields: Partial<ResourceFields> & { group: string; resource: string }) {
    super(from.authorize, from.serviceAccount);
    this.subject = { subresource: '', namespace: '', name: '', fieldSelector: '', labelSelector: '', ...fields };
  }

  with(fields: Partial<ResourceFields>): CelResourceCheck {
    return new CelResourceCheck(this, { ...this.subject, ...fields });
  }
}

class Decision extends CelOpaque {
  readonly typeName = 'kubernetes.authorization.Decision';
  readonly result: CelAuthorizerDecision;

  constructor(response: CelAuthorizerDecision) {
    super();
    this.result = response;
  }

  get form(): string {
    return JSON.stringify(this.result);
  }
}

function filled(text: string, what: string): string {
  if (text.trim() === '') throw evaluationError(`${what} must not be empty`);
  return text;
}

function forServiceAccount(authorizer: CelAuthorizer, namespace: string, name: string): CelAuthorizer {
  if (isDns1123Subdomain(name).length > 0) throw evaluationError('Invalid service account name');
  if (isDns1123Label(namespace).length > 0) throw evaluationError('Invalid service account namespace');
  return new CelAuthorizer(authorizer.authorize, { namespace, name });
}

const resourceFields = ['subresource', 'namespace', 'name', 'fieldSelector', 'labelSelector'] as const;

export const authorization: readonly Overload[] = [
  overload(
    'authorizer_path',
    'Authorizer.path(string): PathCheck',
    (from: CelAuthorizer, path: string) => new PathCheck(from, filled(path, 'path')),
  ),
  overload(
    'authorizer_group',
    'Authorizer.group(string): GroupCheck',
    (from: CelAuthorizer, group: string) => new GroupCheck(from, group),
  ),
  overload('authorizer_serviceaccount', 'Authorizer.serviceAccount(string, string): Authorizer', forServiceAccount),
  overload(
    'groupcheck_resource',
    'GroupCheck.resource(string): ResourceCheck',
    (from: GroupCheck, resource: string) =>
      new CelResourceCheck(from, { group: from.subject, resource: filled(resource, 'resource') }),
  ),
  ...resourceFields.map((field) =>
    overload(`resourcecheck_${field}`, `ResourceCheck.${field}(string): ResourceCheck`, (from: CelResourceCheck, value: string) =>
      from.with({ [field]: value }),
    ),
  ),
  overload(
    'pathcheck_check',
    'PathCheck.check(string): Decision',
    ({ authorize, serviceAccount, subject }: PathCheck, verb: string) =>
      new Decision(authorize({ verb, serviceAccount, path: subject })),
  ),
  overload(
    'resourcecheck_check',
    'ResourceCheck.check(string): Decision',
    ({ authorize, serviceAccount, subject }: CelResourceCheck, verb: string) =>
      new Decision(authorize({ verb, serviceAccount, ...subject })),
  ),
  overload(
    'decision_allowed',
    'Decision.allowed(): bool',
    ({ result }: Decision) => result.allowed && result.error === undefined,
  ),
  overload('decision_reason', 'Decision.reason(): string', ({ result }: Decision) => result.reason),
  overload('decision_errored', 'Decision.errored(): bool', ({ result }: Decision) => result.error !== undefined),
  overload('decision_error', 'Decision.error(): string', ({ result }: Decision) => result.error ?? ''),
];
