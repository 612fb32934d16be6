/** Generates rules that depend on the conditions of a route. Pure. */
import type { Text } from '../../routing/checked.ts';
import type { Comparison, Condition } from '../../routing/model.ts';
import { clientHeader } from './client-headers.ts';
import { bounded, word } from './haproxy-text.ts';

/** Haproxy allows 64 words per line: enough for a rule with two tests of its own, and seven conditions. */
const conditionsMax = 7;

/** `rule` ends with its own tests. */
export function conditionalRules(rule: string, when: readonly Condition[]): string[] {
  const tests = when.map(test);
  if (tests.length <= conditionsMax) return [[rule, ...tests].join(' ')];
  return [
    'set-var(txn.fits) bool(true)',
    ...tests.map((one) => `unset-var(txn.fits) if ${one.startsWith('!') ? one.slice(1) : `!${one}`}`),
    `${rule} { var(txn.fits) -m found }`,
  ];
}

const whole = (expression: string) => `-m reg -- ${word(bounded(`^(?:${expression})$`))}`;
const fits = ({ value, regular }: Comparison) => (regular ? whole(value) : literally('str', value));

/** An empty word ends haproxy's line, and `}` its condition, however they are escaped. */
function literally(how: 'str' | 'beg' | 'end', text: Text): string {
  if (text !== '' && text !== '}') return `-m ${how} -- ${word(text)}`;
  return `-m reg -- ${word(`${how === 'end' ? '' : '^'}(?:${text})${how === 'beg' ? '' : '$'}`)}`;
}

/** Sets the path for `location`. One that nginx would refuse, as too long or malformed, matches only expressions that guard. */
export const decodingRule = 'set-var(txn.decoded) var(txn.path),url_dec if { var(txn.path) -m len le 8192 }';

/** A host may have a hundred such expressions, so each gets fewer steps than `bounded` allows. */
const location = (expression: string) => `{ var(txn.decoded) -m reg -- ${word(`(*LIMIT_MATCH=10000)^${expression}`)} }`;

function test(condition: Condition): string {
  // An expression that exceeds its limit does not match. Nor then does its opposite.
  if (condition.orUndecided && condition.what === 'location') return `!${location(`(?!${condition.value})`)}`;
  if (condition.orUndecided && condition.what === 'path')
    return `!{ var(txn.path) -m reg -- ${word(bounded(`^(?!(?:${condition.value})$)`))} }`;
  return `${condition.not ? '!' : ''}${demand(condition)}`;
}

function demand(condition: Condition): string {
  switch (condition.what) {
    case 'method':
      return `{ method ${literally('str', condition.value)} }`;
    case 'host':
      return `{ var(txn.name) ${fits(condition)} }`;
    case 'source':
      return `{ src ${condition.value} }`;
    case 'path-is':
      return `{ var(txn.path) ${literally('str', condition.value)} }`;
    case 'path-start':
      return `{ var(txn.path) ${literally('beg', condition.value)} }`;
    case 'path-end':
      return `{ path ${literally('end', condition.value)} }`;
    case 'path':
      return `{ var(txn.path) ${whole(condition.value)} }`;
    case 'location':
      return location(`(?:${condition.value})`);
    case 'header':
      return `{ ${clientHeader(condition.name)} ${fits(condition)} }`;
    case 'cookie':
      return `{ req.cook(${condition.name}) ${fits(condition)} }`;
    case 'query':
      return `{ urlp(${condition.name}),url_dec(1) ${fits(condition)} }`;
    case 'share':
      return `{ rand(${condition.of}) -m int lt ${condition.part} }`;
  }
}
