/** Loops that keep failing, as processes report them to their daemon, and daemons to the cluster. */
import type { FailingLoops, FailureStreak } from '../../lib/async/loop-health.ts';
import { errorCode, errorMessage } from '../../lib/errors.ts';
import { cutText } from '../../lib/text/cut-text.ts';
import { isReason, StatusError } from '../values/status.ts';
import type { ProblemObject } from './problems.ts';

/** While one of these fails, a node forwards traffic by an outdated state. */
export const trafficLoops = {
  routes: 'routes',
  services: 'Services',
  policies: 'NetworkPolicies',
  dns: 'cluster DNS',
  podNetwork: 'the pod network',
} as const;

/** One loop's failures in one namespace, or outside all. It describes one of them. */
export interface LoopFailure {
  loop: string;
  object?: ProblemObject;
  /** Set if there is no object. */
  key?: string;
  /** The number of failing keys. */
  count: number;
  error: string;
  /** `outage`: something else did not respond. `refusal`: the API forbade a request, as for a quota. */
  type?: 'outage' | 'refusal';
}

export interface RecentFailure extends LoopFailure {
  /** The time since the last attempt. */
  agoMs: number;
}

export interface NodeLoopFailure extends LoopFailure {
  node: string;
}

/** A loop counts as failing when it has failed for this long, without a success. */
export const failingMs = 30_000;
/** The limit for a node. Further failures are only logged, until others end. */
export const failuresMax = 25;
/** Longer errors and keys are cut, so that a report fits into a call of 64 KiB. */
const textLengthMax = 400;
/** An error's causes can form a cycle. */
const causesMax = 4;

const outageReasons = ['ServiceUnavailable', 'TooManyRequests', 'Timeout', 'ServerTimeout'] as const;
const outageCodes = ['NoVoter', 'NoLeader', 'NotLeader', 'NotConnected', 'QuorumAtRisk'];

/** The failures that have lasted. */
export function lastingFailures(loops: FailingLoops): RecentFailure[] {
  const nowMs = loops.clock.monotonicMs();
  const endMs = ({ isFinal, lastMs }: FailureStreak) => (isFinal ? nowMs : lastMs);
  const lasting = loops.list().filter((streak) => endMs(streak) - streak.firstMs >= failingMs && !isExpected(streak.error));

  const groups = Map.groupBy(lasting, (streak) => `${streak.loop}/${objectOf(streak)?.namespace ?? ''}`);
  const failures = [...groups.values()].map((group): RecentFailure => {
    // A quota must not hide a bug.
    const streak = group.find(({ error }) => !typeOf(error)) ?? (group[0] as FailureStreak);
    const { loop, key, error } = streak;
    const object = objectOf(streak);
    const what = object ? { object } : key && { key: lineOf(key) };
    return { loop, ...what, count: group.length, error: textOf(error), type: typeOf(error), agoMs: nowMs - endMs(streak) };
  });
  return withinLimit(failures);
}

/** Failures outside namespaces come first. Then the namespaces take turns, so that none hides another's. */
export function withinLimit<T extends LoopFailure>(failures: readonly T[]): T[] {
  const byNamespace = Map.groupBy(failures, ({ object }) => object?.namespace);
  const ranked = [...byNamespace].flatMap(([namespace, all]) =>
    all.map((failure, index) => ({ failure, rank: namespace ? index + (failure.type ? failuresMax : 0) : -1 })),
  );
  return ranked
    .sort((a, b) => a.rank - b.rank)
    .slice(0, failuresMax)
    .map(({ failure }) => failure);
}

function objectOf({ subject }: FailureStreak): ProblemObject | undefined {
  if (!subject) return undefined;
  const { resource, namespace, name } = subject as { resource: Omit<ProblemObject, 'name'>; namespace?: string; name: string };
  return { group: resource.group, resource: resource.resource, kind: resource.kind, ...(namespace && { namespace }), name };
}

function causesOf(error: unknown): unknown[] {
  const causes = [error];
  for (let last = error; last instanceof Error && last.cause && causes.length < causesMax; last = last.cause)
    causes.push(last.cause);
  return causes;
}

/** Conflicts are part of optimistic concurrency. A full state or disk (507) is a problem of its own. */
const isExpected = (error: unknown) =>
  causesOf(error).some((one) => isReason(one, 'Conflict') || (one instanceof StatusError && one.code === 507));

function typeOf(error: unknown): LoopFailure['type'] {
  const causes = causesOf(error);
  if (causes.some((one) => isReason(one, 'Forbidden'))) return 'refusal';

  const isOutage = (one: unknown) =>
    outageReasons.some((reason) => isReason(one, reason)) ||
    outageCodes.includes(errorCode(one) ?? '') ||
    (one instanceof Error && one.name === 'TimeoutError');
  return causes.some(isOutage) ? 'outage' : undefined;
}

function textOf(error: unknown): string {
  const messages = causesOf(error).map(errorMessage);
  return lineOf(messages.reduce((text, message) => (text.includes(message) ? text : `${text}: ${message}`)));
}

const lineOf = (text: string) =>
  cutText(text, textLengthMax)
    .replace(/[\p{Cc}\s]+/gu, ' ')
    .trim();
