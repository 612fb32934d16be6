/** Reads the cluster's problems for `status`, `doctor` and `alert list`. */
import { errorMessage } from '../../lib/errors.ts';
import type { ProblemList } from '../../machinery/diagnosis/problems.ts';
import type { LocalState } from './local-state.ts';

/** `status` and `alert list` wait this long, and then show the problems as unknown. */
export const problemsTimeoutMs = 3_000;

const unknownList = (reason: string): ProblemList => ({ items: [], more: 0, unknown: [{ check: 'the cluster', reason }] });

/** Never fails: these commands have more to show. */
export async function readProblems(local: LocalState | undefined, request: () => Promise<ProblemList>): Promise<ProblemList> {
  if (local?.noQuorum && !local.holdsState) return unknownList('this node stores no objects, and has no quorum');
  return request().catch((error: unknown) => unknownList(errorMessage(error)));
}
