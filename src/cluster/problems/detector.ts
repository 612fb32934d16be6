/** A detector finds one kind of problem. If it throws, its check is shown as unknown, and its alerts stay as they are. */
import type { Problem } from '../../machinery/diagnosis/problems.ts';
import type { Resource } from '../../machinery/resources/resources.ts';
import type { SearchScope } from '../../why/search-scope.ts';
import type { Sources } from '../../why/sources.ts';
import type { Facts } from './facts.ts';

/** Reads this node's state, on request and in each of the leader's rounds. It must be cheap, and need no quorum. */
export interface StateDetector {
  /** Completes "… could not be checked". */
  name: string;
  /** The first part of its problems' IDs. After a rollback, alerts of an area that the previous release lacks never resolve. */
  area: string;
  /** The resources of its problems' objects. */
  resources: readonly Resource[];
  detect(facts: Facts): Problem[] | Promise<Problem[]>;
}

/** May query agents. Runs on request with the caller's permissions, and each minute on the leader if there is a receiver. */
export interface SearchDetector {
  name: string;
  /** See `StateDetector`. */
  area: string;
  /** `alerted`: the IDs of the firing and pending alerts. */
  search(scope: SearchScope, sources: Sources, alerted: ReadonlySet<string>): Promise<Problem[]>;
}

export type Detector = StateDetector | SearchDetector;
