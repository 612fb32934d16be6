/** Which clients get through the host's firewall. The result is `none` only if no rule, read or not, can admit one. Pure. */
import { familyOf } from '../../lib/net/addresses.ts';
import { contains, isInside } from '../pod/addresses/ranges.ts';
import type { FilterRule, Match } from '../pod/types.ts';
import type { ChainRule, Condition, HostChain } from './host-rules.ts';

/** `all`: any client that the rules do not name. `some`: those that they name, or it is unknown which. */
export type Access = 'all' | 'some' | 'none';

/** A new connection from outside. A missing field is unknown. */
export interface Connection extends Partial<Record<Exclude<Match['field'], 'source'>, string>> {
  /** It has passed DNAT. */
  isTranslated?: boolean;
  /** The addresses and CIDRs from which it does not come, such as those of pods. */
  notFrom: readonly string[];
}

/** The port of a Service, an Ingress or a Gateway, at the address that clients use. */
export interface Target {
  ip: string;
  /** In lower case. */
  protocol: string;
  port: number;
  /** Where haproxy listens for it. Unset: it is forwarded to a pod. */
  listenIp?: string | undefined;
}

type Ruleset = Pick<HostChain, 'name' | 'dropsByPolicy' | 'chains'>;
type Verdict = 'accept' | 'deny' | 'return';
/** Undefined: perhaps. */
type Truth = boolean | undefined;

const localSources = ['127.0.0.0/8', '::1', 'fe80::/10'];
const protocolNumbers: Record<string, string> = { tcp: '6', udp: '17', sctp: '132' };

export const leastOf = (all: readonly Access[]): Access => (['none', 'some'] as const).find((one) => all.includes(one)) ?? 'all';

export function accessThrough(ruleset: Ruleset, connection: Connection): Access {
  // A rule that cannot be read is taken for an exception, and so is what follows such a return.
  const forStranger = ({ conditions, action }: ChainRule) =>
    conditions.every((one) => holds(one, connection) ?? (typeof one === 'object' ? one.isNegated === true : action === 'return'));
  if (mayAccept(ruleset, forStranger)) return 'all';

  const forAnyone = ({ conditions }: ChainRule) => {
    const truths = conditions.map((one) => holds(one, connection));
    return truths.includes(false) ? false : truths.every(Boolean) || undefined;
  };
  return mayAccept(ruleset, forAnyone) ? 'some' : 'none';
}

/** For lists of the client filter, which must all allow the connection. */
export function accessBy(lists: readonly (readonly FilterRule[])[], connection: Connection): Access {
  const toRule = ({ matches, allows }: FilterRule): ChainRule => ({ conditions: matches, action: allows ? 'accept' : 'deny' });
  const rulesets = lists.map((rules) => ({ name: '', dropsByPolicy: false, chains: new Map([['', rules.map(toRule)]]) }));
  return leastOf(rulesets.map((ruleset) => accessThrough(ruleset, connection)));
}

/** What a client meets after the client filter and DNAT: each chain that judges it, with its result. */
export function accessAfterDnat(
  chains: readonly HostChain[],
  { ip, protocol, port, listenIp }: Target,
  client: Pick<Connection, 'interface' | 'notFrom'>,
): { chain: HostChain; access: Access }[] {
  const connection = { ...client, protocol, isTranslated: true };
  const ofFamily = chains.filter(({ family }) => family === familyOf(ip));
  if (listenIp) {
    const local = { ...connection, destination: listenIp, port: String(port) };
    return ofFamily.flatMap((chain) => (chain.hook === 'input' ? { chain, access: accessThrough(chain, local) } : []));
  }

  // The agent opens the other firewalls for pods. The pod and its port are unknown, so `some` says nothing.
  const unmanaged = ofFamily.filter(({ hook, table }) => hook === 'forward' && table);
  return unmanaged.map((chain) => ({ chain, access: accessThrough(chain, connection) === 'none' ? 'none' : 'all' }));
}

/** The kernel allows no loops among chains, so the recursion ends. */
function mayAccept({ name, dropsByPolicy, chains }: Ruleset, applies: (rule: ChainRule) => Truth): boolean {
  const known = new Map<string, Set<Verdict>>();

  function verdictsOf(chain: string): Set<Verdict> {
    const verdicts = known.get(chain) ?? new Set();
    if (known.has(chain)) return verdicts;
    known.set(chain, verdicts);

    for (const rule of chains.get(chain) ?? []) {
      const { action, target = '' } = rule;
      const truth = applies(rule);
      if (truth === false) continue;

      const results = new Set<Verdict>(action === 'jump' || action === 'goto' ? verdictsOf(target) : [action]);
      const comesBack = action === 'jump' && results.delete('return');
      for (const result of results) verdicts.add(result);
      if (truth && !comesBack) return verdicts;
    }
    return verdicts.add('return');
  }

  const verdicts = verdictsOf(name);
  return verdicts.has('accept') || (verdicts.has('return') && !dropsByPolicy);
}

function holds(condition: Condition, connection: Connection): Truth {
  if (condition === 'unknown') return undefined;
  if (typeof condition === 'string') return condition === 'dnat' && connection.isTranslated === true;

  const { field, values, isNegated = false } = condition;
  if (field === 'source') {
    const isExcluded = (value: string) => [localSources, connection.notFrom].some((all) => isInside(value, all));
    return values.every(isExcluded) ? isNegated : undefined;
  }

  const actual = connection[field];
  return actual === undefined ? undefined : values.some((value) => fits(field, value, actual)) !== isNegated;
}

function fits(field: Match['field'], value: string, actual: string): boolean {
  if (field === 'destination') return contains(value, actual);
  if (field === 'protocol') return value === actual || value === protocolNumbers[actual];
  if (field === 'interface') return value.endsWith('*') ? actual.startsWith(value.slice(0, -1)) : value === actual;

  const [first = 0, last = first] = value.split('-').map(Number);
  return first <= Number(actual) && Number(actual) <= last;
}
