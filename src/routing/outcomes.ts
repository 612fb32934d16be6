/**
 * What every reader returns for a rule: it is served or refused, with its hosts and access rules. No reader decides what a refusal
 * closes; `closedBy` does (docs/adr/0121-ingress-nginx.md). Pure.
 */
import { asHost, isName } from './checked.ts';
import type { Cause, ClaimedHost, RoutingProblem } from './problems.ts';

/** What a rule requests. It must be known even if the rest of the rule cannot be read. */
export interface Claim {
  hosts: readonly ClaimedHost[];
  /** As text, which is empty without any. */
  accessRules: string;
}

export interface Refusal {
  why: string;
  cause?: Cause;
}

/** `served`: the routes that get the rule's requests. They apply its access rules, or deny all requests. */
export type Served<T> = Claim & { served: readonly T[] };
export type Refused = Claim & { refused: Refusal };
export type Outcome<T> = Served<T> | Refused;

/** Without names, or with one that is invalid, the rule may be meant for any host. */
export function claimedHosts(namespace: string, names: readonly string[], port?: number): ClaimedHost[] {
  const isValid = (name: string) => name === '*' || isName(name.replace(/^\*\*?\./, ''));
  const common = { namespace, ...(port !== undefined && { port }) };
  if (names.length === 0 || !names.every(isValid)) return [common];
  return [...new Set(names.map((name) => name.toLowerCase()))].map((name) => ({ ...common, host: asHost(name) }));
}

/** A rule that yields no route is refused, so that a reader cannot skip one silently. */
export function outcomeOf<T>(claim: Claim, result: T[] | Refusal): Outcome<T> {
  if (!Array.isArray(result)) return { ...claim, refused: result };
  return result.length > 0 ? { ...claim, served: result } : { ...claim, refused: { why: 'one of its rules matches no request' } };
}

export const isRefused = <T>(outcome: Outcome<T>): outcome is Refused => 'refused' in outcome;

export const servedIn = <T>(outcomes: readonly Outcome<T>[]): T[] =>
  outcomes.flatMap((one) => (isRefused(one) ? [] : one.served));

/** The requests of a refused rule would reach other routes of its hosts, which may lack its access rules. */
export function closedBy(outcomes: readonly Outcome<unknown>[]): ClaimedHost[] {
  const dropped = outcomes.filter((one) => isRefused(one) && one.accessRules !== '');
  // Thousands of rules of an object may share one list.
  return [...new Set(dropped.map(({ hosts }) => hosts))].flat();
}

/** Of more hosts, messages name the first. */
const shownHostsMax = 5;

function hostText({ host, port }: ClaimedHost): string {
  const name = host === '*' ? 'rules without a host' : (host?.replace('**', '*') ?? 'all hosts');
  return port === undefined ? name : `${name} on port ${port}`;
}

/** Tells the object's owner what the outcome closes. */
export function closingProblems(outcome: Outcome<unknown>): RoutingProblem[] {
  const closed = closedBy([outcome]);
  if (!isRefused(outcome) || !closed[0]) return [];

  const { why, cause } = outcome.refused;
  const where = `${closed.slice(0, shownHostsMax).map(hostText).join(', ')}${closed.length > shownHostsMax ? ' and more' : ''}`;
  const message = `The paths of namespace ${closed[0].namespace} for ${where} are closed, so that no access rule is dropped: ${why}`;
  return [{ reason: 'AccessClosed', message, closesOthers: true, closes: outcome.hosts, ...(cause && { cause }) }];
}
