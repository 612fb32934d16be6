/** `kontiki doctor` with a kubeconfig: the cluster's problems and its checklist, with the user's permissions. See ADR 129. */
import { adviceFindings } from '../../doctor/bucket-advice.ts';
import { examineChecklist } from '../../doctor/checklist.ts';
import { examineProblems } from '../../doctor/cluster-problems.ts';
import { type Finding, good, hint, problem, unknown } from '../../doctor/finding.ts';
import { examineQuorum } from '../../doctor/quorum.ts';
import { abortable } from '../../lib/async/deferred.ts';
import { errorMessage } from '../../lib/errors.ts';
import { systemClock, timeoutSignal } from '../../lib/time/clock.ts';
import type { ProblemList } from '../../machinery/diagnosis/problems.ts';
import type { QuorumLoss } from '../../machinery/diagnosis/quorum-loss.ts';
import { isReason } from '../../machinery/values/status.ts';
import { type AccessOptions, type Api, sourceOfUser, withApi } from '../client/api-access.ts';
import { callApi, refusedBy } from '../client/cluster-call.ts';

/** After this, the problems or the checklist are unknown. */
export const clusterCheckMs = 10_000;

/** Throws CliError if the kubeconfig leads to no Kontiki cluster that responds. */
export function examineRemoteCluster(options: AccessOptions): Promise<Finding[]> {
  return withApi(options, examine, sourceOfUser(options));
}

async function examine(api: Api): Promise<Finding[]> {
  const path = `/kontiki/why?${new URLSearchParams({ of: 'problems', namespace: api.namespace })}`;
  const list = await api
    .request<ProblemList & { noQuorum?: QuorumLoss }>('GET', path, undefined, clusterCheckMs)
    .catch(refusedBy(api));
  const problems = examineProblems(list);
  // An outage is no time for advice.
  if (list.noQuorum) return [examineQuorum(list.noQuorum, Date.now()), ...problems.filter(({ state }) => state !== 'good')];

  const found = [good('API', `${api.url} responds; each node checks its own host with kontiki doctor`)];
  try {
    const checklist = examineChecklist(await callApi(api, 'GET /checklist', [undefined, clusterCheckMs]));
    return [...found, ...problems, ...(await examineBucket(api)), ...checklist];
  } catch (error) {
    if (!isReason((error as Error).cause, 'Forbidden')) return [...found, ...problems, unknown('checklist', errorMessage(error))];

    const readable = problems.map((one) => (one.state === 'good' ? good(one.about, 'no problems in what you may read') : one));
    return [...found, ...readable, unknown('checklist', 'only administrators may see it')];
  }
}

/** A control-plane node examines it, since only that has its keys. */
export async function examineBucket(api: Api): Promise<Finding[]> {
  const { TargetRelay } = await import('../recovery/target-relay.ts');
  const signal = timeoutSignal(systemClock, clusterCheckMs);
  try {
    const relay = await abortable(TargetRelay.open(api, undefined, signal), signal);
    return adviceFindings(await abortable(relay.advice(signal), signal));
  } catch (error) {
    return [unknown('backups', `the bucket was not checked: ${errorMessage(error)}`)];
  }
}

/** One line for the checks of a host that may be a workstation, or may become a node. Pure. */
export function hostSummary(findings: readonly Finding[]): Finding {
  const fix = 'only if it is to become one: kontiki doctor --host';
  if (findings.every(({ state }) => state !== 'problem')) return hint('this host', 'is not a node', fix);
  return problem(
    'this host',
    'is not a node, and cannot become one as it is',
    `${fix}; to check the cluster alone, pass --context`,
  );
}
