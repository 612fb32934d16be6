/**
 * Audit policies (audit.k8s.io/v1 Policy): which requests are logged, in how much detail, at which stages. The first matching rule decides;
 * without one nothing is logged. Pure. Source: Kubernetes documentation, "Auditing", and the type's reference.
 */

import { isObject } from '../../lib/collections/json.ts';
import type { User } from '../requests/user.ts';

export const levels = ['None', 'Metadata', 'Request', 'RequestResponse'] as const;
export type AuditLevel = (typeof levels)[number];
export const stages = ['RequestReceived', 'ResponseStarted', 'ResponseComplete', 'Panic'] as const;
export type AuditStage = (typeof stages)[number];

/** The daemon does not start with more rules. This also limits the cost of each request. */
const rulesMax = 500;

export interface AuditRule {
  level: AuditLevel;
  users: string[];
  userGroups: string[];
  verbs: string[];
  resources: { group: string; resources: string[]; resourceNames: string[] }[];
  /** '' stands for requests without a namespace. */
  namespaces: string[];
  nonResourceURLs: string[];
  omitStages: AuditStage[];
  omitManagedFields: boolean;
}

export interface AuditPolicy {
  rules: AuditRule[];
}

/** The attributes that rules match. */
export interface AuditAttributes {
  user: User | undefined;
  verb: string;
  path: string;
  resource?: { group: string; resource: string; subresource: string; namespace: string; name: string };
}

export interface AuditDecision {
  level: AuditLevel;
  omitStages: readonly AuditStage[];
  omitManagedFields: boolean;
}

/** The default policy: who did what, without bodies. */
export const metadataPolicy: AuditPolicy = {
  rules: [
    {
      level: 'Metadata',
      users: [],
      userGroups: [],
      verbs: [],
      resources: [],
      namespaces: [],
      nonResourceURLs: [],
      omitStages: ['RequestReceived'],
      omitManagedFields: false,
    },
  ],
};

export function decide({ rules }: AuditPolicy, attributes: AuditAttributes): AuditDecision {
  return rules.find((rule) => matches(rule, attributes)) ?? { level: 'None', omitStages: [], omitManagedFields: false };
}

function matches(rule: AuditRule, { user, verb, path, resource }: AuditAttributes): boolean {
  if (rule.users.length > 0 && !rule.users.includes(user?.name ?? '')) return false;
  if (rule.userGroups.length > 0 && !rule.userGroups.some((group) => user?.groups.includes(group))) return false;
  if (rule.verbs.length > 0 && !rule.verbs.includes('*') && !rule.verbs.includes(verb)) return false;
  if (rule.resources.length > 0 || rule.namespaces.length > 0) return resource !== undefined && matchesResource(rule, resource);
  if (rule.nonResourceURLs.length > 0) return resource === undefined && rule.nonResourceURLs.some((url) => matchesUrl(url, path));
  return true;
}

function matchesResource(rule: AuditRule, request: NonNullable<AuditAttributes['resource']>): boolean {
  if (rule.namespaces.length > 0 && !rule.namespaces.includes(request.namespace)) return false;
  if (rule.resources.length === 0) return true;
  const { resource, subresource } = request;
  return rule.resources.some(({ group, resources, resourceNames }) => {
    if (group !== request.group) return false;
    if (resourceNames.length > 0 && !resourceNames.includes(request.name)) return false;
    if (resources.length === 0) return true;
    const full = subresource ? `${resource}/${subresource}` : resource;
    return resources.some((wanted) => [full, '*', `${resource}/*`, `*/${subresource || '*'}`].includes(wanted));
  });
}

function matchesUrl(url: string, path: string): boolean {
  return url === '*' || url === path || (url.endsWith('*') && path.startsWith(url.slice(0, -1)));
}

/** The policy, or all problems with their paths. As in Kubernetes, unknown fields are ignored with a warning. */
export function parsePolicy(value: unknown): { policy: AuditPolicy; problems: string[]; warnings: string[] } {
  const problems: string[] = [];
  const warnings: string[] = [];
  const fields = isObject(value) ? value : {};
  if (fields.apiVersion !== 'audit.k8s.io/v1' || fields.kind !== 'Policy') {
    problems.push('apiVersion and kind must be audit.k8s.io/v1 and Policy');
  }
  unknownFields(fields, ['apiVersion', 'kind', 'metadata', 'rules', 'omitStages', 'omitManagedFields'], '', warnings);
  const omitStages = stageList(fields.omitStages, 'omitStages', problems);
  const rules = Array.isArray(fields.rules) ? fields.rules : [];
  if (rules.length === 0) problems.push('rules must contain at least one rule');
  if (rules.length > rulesMax) problems.push(`rules must have at most ${rulesMax} items`);
  const parsed = rules.slice(0, rulesMax).map((rule, index) => parseRule(rule, `rules[${index}]`, problems, warnings));
  const common = flag(fields.omitManagedFields, 'omitManagedFields', problems) ?? false;
  return {
    policy: {
      rules: parsed.map((rule) => ({
        ...rule,
        omitStages: [...new Set([...omitStages, ...rule.omitStages])],
        omitManagedFields: rule.omitManagedFields ?? common,
      })),
    },
    problems,
    warnings,
  };
}

const ruleFields = ['level', 'users', 'userGroups', 'verbs', 'resources', 'namespaces', 'nonResourceURLs', 'omitStages'];

function parseRule(value: unknown, at: string, problems: string[], warnings: string[]) {
  const rule = isObject(value) ? value : {};
  unknownFields(rule, [...ruleFields, 'omitManagedFields'], `${at}.`, warnings);
  const level = levels.find((known) => known === rule.level);
  if (!level) problems.push(`${at}.level must be one of ${levels.join(', ')}`);
  const names = (field: string) => texts(rule[field], `${at}.${field}`, problems);
  const nonResourceURLs = names('nonResourceURLs');
  const resources = (Array.isArray(rule.resources) ? rule.resources : []).map((entry: unknown, index) => {
    const where = `${at}.resources[${index}]`;
    const { group = '', resources: of, resourceNames, ...others } = isObject(entry) ? entry : {};
    unknownFields(others, [], `${where}.`, warnings);
    if (typeof group !== 'string') problems.push(`${where}.group must be a string`);
    const one = {
      group: String(group),
      resources: texts(of, `${where}.resources`, problems),
      resourceNames: texts(resourceNames, `${where}.resourceNames`, problems),
    };
    if (one.resourceNames.length > 0 && one.resources.length === 0) {
      problems.push(`${where}.resourceNames needs resources`);
    }
    return one;
  });
  for (const [index, url] of nonResourceURLs.entries()) {
    if (url !== '*' && (!url.startsWith('/') || url.slice(0, -1).includes('*'))) {
      problems.push(`${at}.nonResourceURLs[${index}] must begin with / and may have * only at its end`);
    }
  }
  const namespaces = names('namespaces');
  if (nonResourceURLs.length > 0 && (resources.length > 0 || namespaces.length > 0)) {
    problems.push(`${at} cannot specify both resources and nonResourceURLs`);
  }
  return {
    level: level ?? ('None' as const),
    users: names('users'),
    userGroups: names('userGroups'),
    verbs: names('verbs'),
    resources,
    namespaces,
    nonResourceURLs,
    omitStages: stageList(rule.omitStages, `${at}.omitStages`, problems),
    omitManagedFields: flag(rule.omitManagedFields, `${at}.omitManagedFields`, problems),
  };
}

function flag(value: unknown, at: string, problems: string[]): boolean | undefined {
  if (value === undefined || value === null || typeof value === 'boolean') return value ?? undefined;
  problems.push(`${at} must be true or false; got ${JSON.stringify(value)}`);
  return undefined;
}

function texts(value: unknown, at: string, problems: string[]): string[] {
  if (value === undefined || value === null) return [];
  if (Array.isArray(value) && value.every((entry) => typeof entry === 'string')) return value;
  problems.push(`${at} must be a list of strings`);
  return [];
}

function stageList(value: unknown, at: string, problems: string[]): AuditStage[] {
  return texts(value, at, problems).filter((stage): stage is AuditStage => {
    const known = (stages as readonly string[]).includes(stage);
    if (!known) problems.push(`${at} must contain only ${stages.join(', ')}`);
    return known;
  });
}

function unknownFields(fields: Record<string, unknown>, known: string[], at: string, warnings: string[]): void {
  for (const name of Object.keys(fields)) if (!known.includes(name)) warnings.push(`unknown field "${at}${name}"`);
}
