/**
 * Selectors: label selectors as text (`app=web,tier in (a,b),!old`), field selectors (`spec.nodeName=a`), and LabelSelector objects.
 * Source: the Kubernetes page "Labels and Selectors".
 */
import { ownProperty } from '../../lib/collections/own-property.ts';
import type { LabelSelector } from '../kinds/types.ts';
import { isLabelValue, isQualifiedName } from '../values/names.ts';
import { badRequest } from '../values/status.ts';

type Labels = Record<string, string> | undefined;
type Operator = 'in' | 'notin' | '=' | '==' | '!=' | 'gt' | 'lt' | 'exists' | '!';

interface Requirement {
  key: string;
  operator: Operator;
  values: string[];
}

interface Token {
  kind: 'end' | 'identifier' | ',' | '(' | ')' | '!' | '=' | '==' | '!=' | '>' | '<' | 'in' | 'notin';
  text: string;
}

/** Longer selectors get 400. */
const selectorLengthMax = 64 * 1024;
const operatorNames = 'in, notin, =, ==, !=, gt, lt';
const symbols = ['==', '!=', '=', '!', ',', '(', ')', '>', '<'] as const;

function tokenize(text: string): Token[] {
  const tokens: Token[] = [];
  let at = 0;
  while (at < text.length) {
    if (/[ \t\r\n]/.test(text[at]!)) {
      at++;
      continue;
    }
    const symbol = symbols.find((candidate) => text.startsWith(candidate, at));
    if (symbol) {
      tokens.push({ kind: symbol, text: symbol });
      at += symbol.length;
      continue;
    }
    let end = at;
    while (end < text.length && !/[ \t\r\n=!,()<>]/.test(text[end]!)) end++;
    const word = text.slice(at, end);
    tokens.push({ kind: word === 'in' || word === 'notin' ? word : 'identifier', text: word });
    at = end;
  }
  return tokens;
}

const found = (token: Token, expected: string) => badRequest(`found '${token.text}', expected: ${expected}`);
const inRequirement = (message: string) => badRequest(`unable to parse requirement: ${message}`);

class Parser {
  readonly #tokens: Token[];
  #at = 0;

  constructor(text: string) {
    this.#tokens = tokenize(text);
  }

  #peek(): Token {
    return this.#tokens[this.#at] ?? { kind: 'end', text: '' };
  }

  /** Keywords can also be keys and values. */
  #peekWord(): Token {
    const token = this.#peek();
    return token.kind === 'in' || token.kind === 'notin' ? { kind: 'identifier', text: token.text } : token;
  }

  #next(): Token {
    const token = this.#peek();
    this.#at++;
    return token;
  }

  #nextWord(): Token {
    const token = this.#peekWord();
    this.#at++;
    return token;
  }

  parse(): Requirement[] {
    const requirements: Requirement[] = [];
    for (;;) {
      const token = this.#peekWord();
      if (token.kind === 'end') return requirements;
      if (token.kind !== 'identifier' && token.kind !== '!') throw found(token, "!, identifier, or 'end of string'");
      requirements.push(this.#requirement());
      const after = this.#nextWord();
      if (after.kind === 'end') return requirements;
      if (after.kind !== ',') throw found(after, "',' or 'end of string'");
      const following = this.#peekWord();
      if (following.kind !== 'identifier' && following.kind !== '!') throw found(following, "identifier after ','");
    }
  }

  #requirement(): Requirement {
    let token = this.#nextWord();
    const negated = token.kind === '!';
    if (negated) token = this.#nextWord();
    if (token.kind !== 'identifier') throw inRequirement(`found '${token.text}', expected: identifier`);
    const key = token.text;
    const problem = isQualifiedName(key)[0];
    if (problem) throw inRequirement(`<nil>: Invalid value: ${JSON.stringify(key)}: ${isQualifiedName(key).join('; ')}`);
    if (negated) return { key, operator: '!', values: [] };
    const { kind } = this.#peekWord();
    if (kind === 'end' || kind === ',') return { key, operator: 'exists', values: [] };
    const operator = this.#operator();
    const values = operator === 'in' || operator === 'notin' ? this.#values() : [this.#value()];
    checkValues(key, operator, values);
    return { key, operator, values };
  }

  #operator(): Operator {
    const token = this.#next();
    switch (token.kind) {
      case 'in':
      case 'notin':
      case '=':
      case '==':
      case '!=':
        return token.kind;
      case '>':
        return 'gt';
      case '<':
        return 'lt';
      default:
        throw inRequirement(`found '${token.text}', expected: ${operatorNames}`);
    }
  }

  /** The value after `=`, which may be empty. */
  #value(): string {
    const { kind } = this.#peekWord();
    if (kind === 'end' || kind === ',') return '';
    const token = this.#nextWord();
    if (token.kind !== 'identifier') throw inRequirement(`found '${token.text}', expected: identifier`);
    return token.text;
  }

  /** `(a,b)`. A missing word is an empty value, as in `(a,)` and `()`. */
  #values(): string[] {
    const open = this.#next();
    if (open.kind !== '(') throw inRequirement(`found '${open.text}' expected: '('`);
    const values = new Set<string>();
    let expectsWord = true;
    for (;;) {
      const token = this.#nextWord();
      if (token.kind === 'identifier') {
        if (!expectsWord) throw inRequirement(`found '${token.text}', expected: ',' or ')'`);
        values.add(token.text);
        expectsWord = false;
      } else if (token.kind === ',') {
        if (expectsWord) values.add('');
        expectsWord = true;
      } else if (token.kind === ')') {
        if (expectsWord) values.add('');
        return [...values];
      } else {
        throw inRequirement(`found '${token.text}', expected: ',', ')' or identifier`);
      }
    }
  }
}

const isInt64 = (text: string) => /^[+-]?\d+$/.test(text) && BigInt.asIntN(64, BigInt(text)) === BigInt(text);

function checkValues(key: string, operator: Operator, values: string[]): void {
  if ((operator === 'gt' || operator === 'lt') && !isInt64(values[0]!)) {
    throw inRequirement(
      `values[0]: Invalid value: ${JSON.stringify(values[0])}: for 'Gt', 'Lt' operators, the value must be an integer`,
    );
  }
  for (const [index, value] of values.entries()) {
    const problems = isLabelValue(value);
    if (problems.length > 0) {
      throw inRequirement(`values[${index}][${key}]: Invalid value: ${JSON.stringify(value)}: ${problems.join('; ')}`);
    }
  }
}

function meets({ key, operator, values }: Requirement, labels: Labels): boolean {
  const value = ownProperty(labels, key);
  switch (operator) {
    case 'exists':
      return value !== undefined;
    case '!':
      return value === undefined;
    case '=':
    case '==':
    case 'in':
      return value !== undefined && values.includes(value);
    case '!=':
    case 'notin':
      return value === undefined || !values.includes(value);
    case 'gt':
    case 'lt': {
      if (value === undefined || !isInt64(value)) return false;
      return operator === 'gt' ? BigInt(value) > BigInt(values[0]!) : BigInt(value) < BigInt(values[0]!);
    }
  }
}

function labelRequirements(text: string): Requirement[] {
  if (text.length > selectorLengthMax) throw badRequest(`label selector is longer than ${selectorLengthMax} characters`);
  return new Parser(text).parse();
}

/** Returns a test for labels. An empty text matches everything. Throws StatusError 400. */
export function parseLabelSelector(text: string): (labels: Record<string, string> | undefined) => boolean {
  const requirements = labelRequirements(text);
  if (requirements.length + requirements.reduce((sum, { values }) => sum + values.length, 0) > directSizeMax)
    return indexed(requirements);
  return (labels) => requirements.every((requirement) => meets(requirement, labels));
}

/** Up to this many requirements and values, trying each is fastest. */
const directSizeMax = 32;

/** A test whose time depends on the labels, and not on the selector: a list or a watch applies it to every object. */
function indexed(requirements: readonly Requirement[]): (labels: Labels) => boolean {
  const byKey = Map.groupBy(requirements, ({ key }) => key);
  const tests = new Map([...byKey].map(([key, ofKey]) => [key, valueTest(ofKey)]));
  const neededKeys = [...byKey].filter(([, ofKey]) => !ofKey.every((one) => meets(one, undefined))).map(([key]) => key);

  return (labels) =>
    neededKeys.every((key) => ownProperty(labels, key) !== undefined) &&
    Object.entries(labels ?? {}).every(([key, value]) => tests.get(key)?.(value) ?? true);
}

/** Whether a value meets all requirements, which have the same key. */
function valueTest(requirements: readonly Requirement[]): (value: string) => boolean {
  const having = (...operators: Operator[]) => requirements.filter(({ operator }) => operators.includes(operator));
  const lists = having('=', '==', 'in').map(({ values }) => new Set(values));
  const allowed = lists.length > 0 ? lists.reduce((all, next) => all.intersection(next)) : undefined;
  const denied = new Set(having('!=', 'notin').flatMap(({ values }) => values));
  const byBound = (a: Requirement, b: Requirement) => Number(BigInt(a.values[0]!) - BigInt(b.values[0]!));
  const strictest = [having('!')[0], having('gt').sort(byBound).at(-1), having('lt').sort(byBound)[0]].filter(
    (one) => one !== undefined,
  );

  return (value) =>
    (allowed?.has(value) ?? true) && !denied.has(value) && strictest.every((one) => meets(one, { [one.key]: value }));
}

/** The labels that every match has, each with its value if only one is allowed. Throws StatusError 400. */
export function requiredLabels(text: string): { key: string; value: string | undefined }[] {
  const demanding = labelRequirements(text).filter(({ operator }) => !['!', '!=', 'notin'].includes(operator));
  return demanding.map(({ key, operator, values }) => {
    const isOne = values.length === 1 && operator !== 'gt' && operator !== 'lt';
    return { key, value: isOne ? values[0] : undefined };
  });
}

/** The labels that the selector fixes to a single value. */
export function requiredLabelValues(text: string): Record<string, string> {
  return Object.fromEntries(requiredLabels(text).flatMap(({ key, value }) => (value === undefined ? [] : [[key, value]])));
}

export interface FieldRequirement {
  field: string;
  operator: '=' | '!=';
  value: string;
}

/** Splits at commas that are not escaped. */
function splitTerms(text: string): string[] {
  return text.match(/(?:\\.|[^,\\]|\\$)+/gs) ?? [];
}

function unescapeValue(value: string, of: string): string {
  if (/\\(?:[^\\,=]|$)/s.test(value.replace(/\\[\\,=]/g, ''))) {
    throw badRequest(`invalid field selector: invalid escape sequence in ${JSON.stringify(of)}`);
  }
  return value.replace(/\\([\\,=])/g, '$1');
}

/**
 * The requirements of a field selector, which must all match. The caller checks whether the kind supports the fields. Throws StatusError
 * 400.
 */
export function parseFieldSelector(text: string): FieldRequirement[] {
  if (text.length > selectorLengthMax) throw badRequest(`field selector is longer than ${selectorLengthMax} characters`);
  return splitTerms(text).map((term) => {
    // Only values have escapes.
    const match = /^(.*?)(!=|==|=)(.*)$/s.exec(term);
    if (!match) throw badRequest(`invalid selector: '${text}'; can't understand '${term}'`);
    const [, field = '', operator, value = ''] = match;
    if (/(?<!\\)=/.test(value.replace(/\\\\/g, ''))) throw badRequest(`invalid selector: '${text}'; can't understand '${term}'`);
    return { field, operator: operator === '!=' ? '!=' : '=', value: unescapeValue(value, term) };
  });
}

/** A missing selector matches nothing and an empty one everything, as in Kubernetes. */
export function labelSelectorMatches(selector: LabelSelector | null | undefined, labels: Labels): boolean {
  if (!selector) return false;
  for (const [key, value] of Object.entries(selector.matchLabels ?? {})) {
    if (!meets({ key, operator: '=', values: [value] }, labels)) return false;
  }
  return (selector.matchExpressions ?? []).every(({ key, operator, values = [] }) => {
    const name = ownProperty(structuredOperators, operator);
    return name !== undefined && meets({ key, operator: name, values }, labels);
  });
}
const structuredOperators: Record<string, Operator | undefined> = {
  In: 'in',
  NotIn: 'notin',
  Exists: 'exists',
  DoesNotExist: '!',
};

/** The text form, sorted by key, for `kubectl get -o wide`. An empty selector is `<none>`, which is only for display. */
export function formatLabelSelector(selector: LabelSelector | null | undefined): string {
  const terms: [string, string][] = Object.entries(selector?.matchLabels ?? {}).map(([key, value]) => [key, `${key}=${value}`]);
  for (const { key, operator, values = [] } of selector?.matchExpressions ?? []) {
    const list = `(${[...values].sort().join(',')})`;
    if (operator === 'Exists') terms.push([key, key]);
    else if (operator === 'DoesNotExist') terms.push([key, `!${key}`]);
    else terms.push([key, `${key} ${operator === 'In' ? 'in' : 'notin'} ${list}`]);
  }
  if (terms.length === 0) return '<none>';
  terms.sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0));
  return terms.map(([, term]) => term).join(',');
}
