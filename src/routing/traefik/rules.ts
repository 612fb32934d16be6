/**
 * Parses IngressRoute rules, such as Host(`a.test`) && !PathPrefix(`/x`), in Traefik 2 and 3 syntax. Pure. Source: Traefik's
 * documentation, "HTTP rules".
 */

import { Budget } from '../budget.ts';
import { asExpression, asHost, asText, type Expression, type Host, isCidr, isName } from '../checked.ts';
import { attempt, RoutingError } from '../errors.ts';
import type { Condition } from '../model.ts';
import { literal, problemIn } from '../replacements.ts';

/** A conjunction of conditions. */
export interface Alternative {
  /** Default: all hosts. */
  host?: Host;
  when: Condition[];
  /** Unsupported parts of the rule. */
  unknown: string[];
}

type Node = { all: Node[] } | { any: Node[] } | { not: Node } | { name: string; args: string[] };

const token = /\s*(&&|\|\||[!(),]|[A-Za-z]+|`[^`]*`|"(?:\\.|[^"\\])*")/y;
/** A short rule can expand to very many alternatives. */
const alternativesMax = 64;
/** The matchers in all alternatives of a rule. */
const demandsMax = 2_000;

/** No matcher takes less in a route. */
const demandBytes = 20;

/** Made once: an object may have thousands of invalid rules, and each stack trace takes time. */
const wrongRule = new Error('invalid rule');

/** The alternatives of each rule of an object. Throws RoutingError if they are too many. */
export function alternativesOfAll(rules: readonly { match?: string }[]): (Alternative[] | undefined)[] {
  const budget = new Budget();
  return rules.map(({ match = '' }) => alternativesWithin(match, budget));
}

/** Like `alternativesOfAll`, but with none for an invalid rule, or for an object that has too many. */
export function servedAlternativesOf(rules: readonly { match?: string }[]): Alternative[][] {
  const all = attempt(() => alternativesOfAll(rules));
  return rules.map((_, index) => (all instanceof RoutingError ? [] : (all[index] ?? [])));
}

/** Undefined if the rule is invalid. */
export const alternativesOf = (rule: string): Alternative[] | undefined => alternativesWithin(rule, new Budget());

function alternativesWithin(rule: string, budget: Budget): Alternative[] | undefined {
  try {
    const alternatives = spread(parsed(rule), false, budget);
    budget.spendBytes(demandBytes * demandsIn(alternatives));
    return alternatives.flatMap((one) => joined(one) ?? []);
  } catch (error) {
    if (error === wrongRule) return undefined;
    throw error;
  }
}

function parsed(rule: string): Node {
  const tokens: string[] = [];
  token.lastIndex = 0;
  const text = rule.trim();
  if (text.includes('\0')) throw wrongRule;
  while (token.lastIndex < text.length) {
    const found = token.exec(text)?.[1];
    if (found === undefined || tokens.length > 1_000) throw wrongRule;
    tokens.push(found);
  }
  let at = 0;
  let depth = 0;
  const take = (wanted: string) => tokens[at] === wanted && ++at > 0;
  const list = (separator: string, next: () => Node): Node[] => {
    const found = [next()];
    while (take(separator)) found.push(next());
    return found;
  };
  const either = (): Node => ({ any: list('||', both) });
  const both = (): Node => ({ all: list('&&', single) });
  const single = (): Node => {
    if (++depth > 100) throw wrongRule;
    try {
      if (take('!')) return { not: single() };
      if (take('(')) {
        const inner = either();
        if (!take(')')) throw wrongRule;
        return inner;
      }
      return matcher();
    } finally {
      depth -= 1;
    }
  };
  const matcher = (): Node => {
    const name = tokens[at++] ?? '';
    if (!/^[A-Za-z]+$/.test(name) || !take('(')) throw wrongRule;
    const args: string[] = [];
    while (!take(')')) {
      const arg = tokens[at++] ?? '';
      if (!/^["`]/.test(arg)) throw wrongRule;
      args.push(arg.startsWith('"') ? arg.slice(1, -1).replace(/\\(.)/g, '$1') : arg.slice(1, -1));
      if (!take(',') && tokens[at] !== ')') throw wrongRule;
    }
    return { name: name.toLowerCase(), args };
  };
  const whole = either();
  if (at < tokens.length) throw wrongRule;
  return whole;
}

type Demand = { host: Host } | { condition: Condition } | { unknown: string };

/** Converts to disjunctive normal form. */
function spread(node: Node, negated: boolean, budget: Budget): Demand[][] {
  if ('not' in node) return spread(node.not, !negated, budget);
  if ('name' in node) return demandsOf(node, negated);
  const [parts, together] = 'all' in node ? [node.all, !negated] : [node.any, negated];
  const expansions = parts.map((one) => spread(one, negated, budget));
  const found = together
    ? expansions.reduce((all, next) => product(all, next, budget))
    : ([] as Demand[][]).concat(...expansions);
  checkSize(found.length, demandsIn(found));
  return found;
}

function product(left: Demand[][], right: Demand[][], budget: Budget): Demand[][] {
  const [alternatives, demands] = [left.length * right.length, demandsIn(left) * right.length + demandsIn(right) * left.length];
  checkSize(alternatives, demands);
  budget.spendBytes(demandBytes * alternatives + demands);
  return left.flatMap((one) => right.map((other) => one.concat(other)));
}

const demandsIn = (alternatives: readonly Demand[][]) => alternatives.reduce((sum, { length }) => sum + length, 0);

function checkSize(alternatives: number, demands: number): void {
  if (alternatives > alternativesMax || demands > demandsMax) throw wrongRule;
}

/** Undefined if unsatisfiable, such as two hosts at once. */
function joined(demands: readonly Demand[]): Alternative | undefined {
  const hosts = new Set(demands.flatMap((one) => ('host' in one ? one.host : [])));
  if (hosts.size > 1) return undefined;
  const [host] = hosts;
  return {
    ...(host === undefined ? {} : { host }),
    when: demands.flatMap((one) => ('condition' in one ? one.condition : [])),
    unknown: demands.flatMap((one) => ('unknown' in one ? one.unknown : [])),
  };
}

type Reader = (value: string, second: string | undefined) => Demand;

const regular = (value: string, make: (value: Expression) => Condition): Demand => {
  // These expressions are unanchored.
  const expression = `.*(?:${value}).*`;
  const problem = problemIn(expression);
  return problem ? { unknown: problem } : { condition: make(asExpression(expression)) };
};

/** Traefik 2 allows `{name}` and `{name:EXPRESSION}` in strings. */
const template = /\{\w+(?::((?:[^{}]|\{[\d,]+\})+))?\}/g;
const isTemplate = (value: string) => value.search(template) >= 0;
function expressionFor(value: string, part: string): string {
  let [end, text] = [0, ''];
  for (const found of value.matchAll(template)) {
    text += `${literal(value.slice(end, found.index))}(?:${found[1] ?? part})`;
    end = found.index + found[0].length;
  }
  return text + literal(value.slice(end));
}

const hostExpression = (value: string) => regular(value, (text) => ({ what: 'host', value: text, regular: true }));
const pathExpression = (value: string) => regular(value, (text) => ({ what: 'path', value: text }));

const named =
  (what: 'header' | 'query', isRegular: boolean): Reader =>
  (name, value) => {
    // Traefik 2 uses `NAME=VALUE`.
    const [key = '', text = value] =
      what === 'query' && value === undefined && name.includes('=') ? name.split(/=(.*)/s) : [name];
    if (!isName(key)) return { unknown: `the name ${key}` };
    if (text === undefined) return { condition: { what, name: key, value: asExpression('.*'), regular: true } };
    return isRegular
      ? regular(text, (expression) => ({ what, name: key, value: expression, regular: true }))
      : { condition: { what, name: key, value: asText(text) } };
  };

const host: Reader = (value) => {
  const name = value.toLowerCase().replace(/\.$/, '');
  return isName(name) ? { host: asHost(name) } : { unknown: `the host ${value}` };
};

const readers: Record<string, Reader | undefined> = {
  host,
  hostheader: host,
  hostregexp: (value) => hostExpression(isTemplate(value) ? `^${expressionFor(value, '[^.]+')}$` : value),
  path: (value) =>
    isTemplate(value)
      ? pathExpression(`^${expressionFor(value, '[^/]+')}$`)
      : { condition: { what: 'path-is', value: asText(value) } },
  pathprefix: (value) =>
    isTemplate(value)
      ? pathExpression(`^${expressionFor(value, '[^/]+')}`)
      : { condition: { what: 'path-start', value: asText(value) } },
  pathregexp: pathExpression,
  method: (value) => ({ condition: { what: 'method', value: asText(value.toUpperCase()) } }),
  clientip: (value) => (isCidr(value) ? { condition: { what: 'source', value } } : { unknown: `the IP address ${value}` }),
  header: named('header', false),
  headers: named('header', false),
  headerregexp: named('header', true),
  headersregexp: named('header', true),
  query: named('query', false),
  queryregexp: named('query', true),
};

const pairs = /^(header|query)/;

function demandsOf({ name, args }: { name: string; args: string[] }, negated: boolean): Demand[][] {
  const reader = Object.hasOwn(readers, name) ? readers[name] : undefined;
  if (args.length === 0 || !reader) return [[{ unknown: `${name}(${args.join()})` }]];
  const isPair = pairs.test(name) && !args.every((one) => one.includes('='));
  const found = isPair ? [reader(args[0]!, args[1])] : args.map((one) => reader(one, undefined));
  const negative = (one: Demand): Demand => {
    if ('unknown' in one) return one;
    const condition: Condition = 'host' in one ? { what: 'host', value: asText(one.host) } : one.condition;
    return { condition: { ...condition, not: true } };
  };
  return negated ? [found.map(negative)] : found.map((one) => [one]);
}
