/** Finds requested rules that the held rules do not cover, to prevent privilege escalation. Pure. */

import { ruleText } from '../../../machinery/access/aggregation.ts';
import { listedLengthMax } from '../../../machinery/bodies/listed-problems.ts';
import type { PolicyRule } from '../../../machinery/kinds/types.ts';
import { pathCovers } from './rules.ts';

/** A rule expands to the product of its lists. Combinations beyond this limit are not checked and count as missing. */
const piecesMax = 20_000;

/** The same after this many comparisons with held rules. Paths and long names of resources count by their length. */
const comparedMax = 10_000_000;
const longName = 64;

/** The parts of `wanted` that no rule of `owned` covers, split as finely as possible. */
export const missingRules = (owned: readonly PolicyRule[], wanted: readonly PolicyRule[]): PolicyRule[] =>
  checkCoverage(owned, wanted).missing;

/** If the check stopped early, `limit` says where, and the last missing rule is the first unchecked one. */
export function checkCoverage(
  owned: readonly PolicyRule[],
  wanted: readonly PolicyRule[],
): { missing: PolicyRule[]; limit?: string } {
  const held = owned.map(heldRule);
  const missing: PolicyRule[] = [];
  let [count, compared, missingLength] = [0, 0, 0];
  for (const rule of wanted) {
    for (const piece of pieces(rule)) {
      if (++count > piecesMax) return { missing: [...missing, piece], limit: `${piecesMax} permissions` };
      if (compared > comparedMax) return { missing: [...missing, piece], limit: `${comparedMax} comparisons with held rules` };
      const cost = 1 + Math.floor((piece.resources?.[0]?.length ?? 0) / longName);
      const isCovered = held.some((candidate) => {
        compared += piece.nonResourceURLs ? 1 + candidate.pathsLength : cost;
        return covers(candidate, piece);
      });
      if (isCovered) continue;
      missing.push(piece);
      missingLength += JSON.stringify(piece).length;
      if (missingLength > listedLengthMax) return { missing };
    }
  }
  return { missing };
}

/** Splits a rule into rules with one verb and one resource (with at most one name) or one path. */
function* pieces(rule: PolicyRule): Generator<PolicyRule> {
  const { apiGroups = [], resources = [], resourceNames = [], nonResourceURLs = [], verbs } = rule;
  if (!verbs?.length) return;
  const names = resourceNames.length > 0 ? resourceNames.map((name) => [name]) : [undefined];
  for (const group of apiGroups) {
    for (const resource of resources) {
      for (const verb of verbs) {
        for (const name of names) {
          yield { apiGroups: [group], resources: [resource], ...(name ? { resourceNames: name } : {}), verbs: [verb] };
        }
      }
    }
  }
  for (const path of nonResourceURLs) for (const verb of verbs) yield { nonResourceURLs: [path], verbs: [verb] };
}

interface HeldRule {
  verbs: Set<string>;
  groups: Set<string>;
  resources: Set<string>;
  names: Set<string>;
  paths: string[];
  pathsLength: number;
}

function heldRule({ verbs, apiGroups, resources = [], resourceNames, nonResourceURLs: paths = [] }: PolicyRule): HeldRule {
  return {
    verbs: new Set(verbs),
    groups: new Set(apiGroups),
    resources: new Set(resources),
    names: new Set(resourceNames),
    paths,
    pathsLength: paths.reduce((sum, path) => sum + path.length + 1, 0),
  };
}

const has = (held: Set<string>, value: string) => held.has('*') || held.has(value);

function covers(rule: HeldRule, { verbs, nonResourceURLs, apiGroups, resources, resourceNames }: PolicyRule): boolean {
  if (!has(rule.verbs, verbs[0]!)) return false;
  if (nonResourceURLs) return rule.paths.some((pattern) => pathCovers(pattern, nonResourceURLs[0]!));
  return (
    has(rule.groups, apiGroups![0]!) &&
    // No names means all names.
    (rule.names.size === 0 || (resourceNames !== undefined && rule.names.has(resourceNames[0]!))) &&
    coversResource(rule.resources, resources![0]!)
  );
}

function coversResource(held: Set<string>, resource: string): boolean {
  if (has(held, resource)) return true;
  const slash = resource.indexOf('/');
  return slash >= 0 && held.has(`*${resource.slice(slash)}`);
}

/** One line for each resource with all of its verbs, sorted. */
export function describeRules(rules: readonly PolicyRule[]): string[] {
  const gathered = new Map<string, PolicyRule>();
  for (const rule of rules) {
    const key = rule.nonResourceURLs ? ruleText(rule) : ruleText({ ...rule, verbs: [] });
    const known = gathered.get(key);
    if (known) known.verbs.push(...rule.verbs);
    else gathered.set(key, { ...rule, verbs: [...rule.verbs] });
  }
  return [...gathered.values()].map(describe).sort();
}

function describe({ apiGroups, resources, nonResourceURLs, resourceNames, verbs }: PolicyRule): string {
  const parts: [string, string[] | undefined][] = [
    ['APIGroups', apiGroups],
    ['Resources', resources],
    ['NonResourceURLs', nonResourceURLs],
    ['ResourceNames', resourceNames],
    ['Verbs', verbs],
  ];
  const shown = parts.flatMap(([name, values]) => (values?.length ? [`${name}:${quoteList(values)}`] : []));
  return `{${shown.join(', ')}}`;
}

/** `["a" "b"]`, as Kubernetes prints lists in messages. */
export function quoteList(values: readonly string[]): string {
  return `[${values.map((value) => JSON.stringify(value)).join(' ')}]`;
}
