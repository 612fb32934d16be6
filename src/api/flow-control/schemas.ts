/** Classifies a request into a FlowSchema and a flow. Pure. */
import type { FlowSchema } from '../../machinery/kinds/kind-types.ts';
import type { User } from '../requests/user.ts';

export interface FlowRequest {
  user: User;
  /** The verb; for a path, the method in lower case. */
  verb: string;
  path: string;
  /** The requested resource; undefined for other paths. */
  resource: { group: string; resource: string; subresource?: string | undefined; namespace?: string | undefined } | undefined;
}

type Rule = NonNullable<NonNullable<FlowSchema['spec']>['rules']>[number];
type Test = (request: FlowRequest) => boolean;

const accountPrefix = 'system:serviceaccount:';

export class Schema {
  readonly name: string;
  readonly uid: string;
  /** The name of its priority level. */
  readonly level: string;
  readonly precedence: number;
  readonly #flowBy: string | undefined;
  readonly #rules: readonly Test[];

  constructor({ metadata, spec }: Pick<FlowSchema, 'metadata' | 'spec'>) {
    this.name = metadata.name;
    this.uid = metadata.uid ?? '';
    this.level = spec?.priorityLevelConfiguration.name ?? '';
    this.precedence = spec?.matchingPrecedence ?? 0;
    this.#flowBy = spec?.distinguisherMethod?.type;
    this.#rules = (spec?.rules ?? []).map(testOf);
  }

  matches(request: FlowRequest): boolean {
    for (const rule of this.#rules) if (rule(request)) return true;
    return false;
  }

  /** Requests with equal names belong to one flow. */
  flowOf({ user, resource }: FlowRequest): string {
    if (this.#flowBy === 'ByUser') return `${this.name}/${user.name}`;
    if (this.#flowBy === 'ByNamespace') return `${this.name}/${resource?.namespace ?? ''}`;
    return this.name;
  }
}

/** The schemas in matching order. */
export function inOrder(schemas: readonly Schema[]): Schema[] {
  return schemas.toSorted((a, b) => a.precedence - b.precedence || (a.name < b.name ? -1 : 1));
}

function testOf({ subjects, resourceRules = [], nonResourceRules = [] }: Rule): Test {
  const isSubject = subjectTest(subjects);
  const resources = resourceRules.map(resourceTest);
  const paths = nonResourceRules.map(pathTest);
  return (request) => isSubject(request.user) && (request.resource ? resources : paths).some((matches) => matches(request));
}

function subjectTest(subjects: Rule['subjects']): (user: User) => boolean {
  const groups = new Set<string>();
  const users = new Set<string>();
  /** User name prefixes that match all service accounts of a namespace. */
  const namespaces: string[] = [];
  for (const { group, user, serviceAccount } of subjects) {
    if (group) groups.add(group.name);
    if (user) users.add(user.name);
    if (serviceAccount?.name === '*') namespaces.push(`${accountPrefix}${serviceAccount.namespace}:`);
    else if (serviceAccount) users.add(`${accountPrefix}${serviceAccount.namespace}:${serviceAccount.name}`);
  }
  if (groups.has('*') || users.has('*')) return () => true;
  return (user) =>
    user.groups.some((group) => groups.has(group)) ||
    users.has(user.name) ||
    namespaces.some((prefix) => user.name.startsWith(prefix));
}

function resourceTest(rule: NonNullable<Rule['resourceRules']>[number]): Test {
  const hasVerb = oneOf(rule.verbs);
  const hasGroup = oneOf(rule.apiGroups);
  const hasResource = oneOf(rule.resources);
  const hasNamespace = oneOf(rule.namespaces ?? []);
  return ({ verb, resource: request }) => {
    if (!request || !hasVerb(verb) || !hasGroup(request.group)) return false;
    const { resource, subresource, namespace } = request;
    if (!hasResource(subresource ? `${resource}/${subresource}` : resource)) return false;
    return namespace ? hasNamespace(namespace) : rule.clusterScope === true;
  };
}

function pathTest({ verbs, nonResourceURLs }: NonNullable<Rule['nonResourceRules']>[number]): Test {
  const hasVerb = oneOf(verbs);
  const hasPath = oneOf(nonResourceURLs);
  // As in Kubernetes, and unlike RBAC, a rule for `/livez` also matches `/livez/ping`.
  const urlPrefixes = nonResourceURLs.map((url) => url.replace(/\/?\*?$/, '/'));
  return ({ verb, path }) => hasVerb(verb) && (hasPath(path) || urlPrefixes.some((dir) => path.startsWith(dir)));
}

function oneOf(values: readonly string[]): (value: string) => boolean {
  if (values.includes('*')) return () => true;
  const set = new Set(values);
  return (value) => set.has(value);
}
