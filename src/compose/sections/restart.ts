/** `restart`, `deploy.restart_policy` and the number of replicas, which together decide whether a service is a Job. */
import { fieldsOf, isFields, numberOf, wordOf } from '../value.ts';
import { serviceGraphOf } from './dependency-graph.ts';
import { at, oncePerProject, oncePerService, reportKey, type Scope } from './scope.ts';

/** Docker sets no limit for `on-failure` without a number. */
const unlimited = 2 ** 31 - 1;
const never = ['no', 'none', 'false'];

const policyOf = ({ fields }: Scope) => at(fields, 'deploy', 'restart_policy', 'condition') ?? fields.get('restart');

/** Restart limit after failures; a successful container is not restarted. Undefined: always restart. */
export function restartsMaxOf(scope: Scope): number | undefined {
  const policy = policyOf(scope);
  const swarm = at(scope.fields, 'deploy', 'restart_policy');
  const word = wordOf(policy) ?? (swarm ? 'any' : 'no');
  if (never.includes(word)) return 0;
  if (['always', 'unless-stopped', 'any'].includes(word)) return undefined;
  const [isOnFailure, count] = /^on-failure(?::(\d+))?$/.exec(word) ?? [];
  if (!isOnFailure) {
    reportKey(scope, policy!, 'restart', `"${word}" is none of no, always, on-failure and unless-stopped, and counts as always`);
    return undefined;
  }
  return Math.min(Number(count ?? numberOf(fieldsOf(swarm).get('max_attempts')) ?? 0) || unlimited, unlimited);
}

export const replicasOf = ({ fields }: Scope): number => numberOf(at(fields, 'deploy', 'replicas') ?? fields.get('scale')) ?? 1;
export const isGlobal = ({ fields }: Scope): boolean => wordOf(at(fields, 'deploy', 'mode')) === 'global';
export const isSingle = (scope: Scope): boolean => replicasOf(scope) <= 1 && !isGlobal(scope);

/** Whether another service waits for its successful exit. */
export const isAwaited = oncePerService((scope) =>
  serviceGraphOf(scope)
    .edgesTo(scope.service)
    .some(({ value }) => isFields(value) && wordOf(value.fields.get('condition')) === 'service_completed_successfully'),
);

const servicesInSharedPods = oncePerProject(({ project }) => new Set([...project.hosts].flat()));

/** A Job must be explicit in the file. Most services without `restart` are servers, which must fail over with their node. */
export function isJob(scope: Scope): boolean {
  const sharesPod = servicesInSharedPods(scope).has(scope.service);
  if (sharesPod || replicasOf(scope) !== 1 || isGlobal(scope)) return false;
  return isAwaited(scope) || never.includes(wordOf(policyOf(scope)) ?? '');
}
