/** Runs the detectors: for the leader's alerts, and for a user's request. */
import type { Problem, ProblemList } from '../../machinery/diagnosis/problems.ts';
import * as r from '../../machinery/resources/resources.ts';
import type { SearchScope } from '../../why/search-scope.ts';
import type { Sources } from '../../why/sources.ts';
import type { Detector, StateDetector } from './detector.ts';
import { FactCache, Facts, type NodeState } from './facts.ts';

/** Further problems are only counted. */
const listedMax = 500;
/** A namespace's further problems come after those of the other namespaces. */
const leadingMax = 10;

export class ProblemFinder {
  readonly #node: NodeState;
  readonly #detectors: readonly Detector[];
  readonly #cache = new FactCache();

  constructor(node: NodeState, detectors: readonly Detector[]) {
    this.#node = node;
    this.#detectors = detectors;
  }

  /** The problems that may fire alerts. An area is undefined if one of its detectors has failed. */
  async byArea(): Promise<Record<string, Problem[] | undefined>> {
    const facts = new Facts(this.#node, this.#cache, false);
    const detectors = this.#detectors.filter((detector) => 'detect' in detector);

    const found: Record<string, Problem[] | undefined> = {};
    for (const [area, ofArea] of Map.groupBy(detectors, ({ area }) => area)) {
      try {
        found[area] = (await Promise.all(ofArea.map(async (detector) => detector.detect(facts)))).flat();
      } catch {
        // It must not silence the other areas. Every view runs the detector again, and shows its error.
        found[area] = undefined;
      }
    }
    return found;
  }

  /** The problems in the scope that the caller may see. */
  async list(scope: SearchScope, sources: Sources): Promise<ProblemList> {
    const facts = new Facts(this.#node, this.#cache, true);
    const run = async (detector: Detector) => {
      try {
        return await ('search' in detector ? detector.search(scope, sources) : visibleProblems(detector, facts, scope));
      } catch (error) {
        scope.fail(detector.name, error);
        return [];
      }
    };

    const found = this.#withAlertState((await Promise.all(this.#detectors.map(run))).flat());
    for (const { resource, metadata, error } of facts.unreadable) {
      if (scope.covers(metadata) && (await scope.mayList(resource))) scope.leaveOut(resource, { metadata }, error);
    }

    const { critical = [], warning = [] } = Object.groupBy(found, ({ severity }) => severity);
    const items = [...fairOrder(critical), ...fairOrder(warning)].slice(0, listedMax);
    const unknown = scope.unknown.toSorted((a, b) => a.check.localeCompare(b.check));
    return { items, more: found.length - items.length, unknown };
  }

  /** The leader's record knows how long a problem has lasted. */
  #withAlertState(problems: readonly Problem[]): Problem[] {
    const { alerts, waiting = [] } = this.#node.alerts();
    const firing = new Map(alerts.filter(({ endedMs }) => endedMs === undefined).map(({ id, sinceMs }) => [id, sinceMs]));
    const pending = new Map(waiting.map(({ id, sinceMs }) => [id, sinceMs]));

    return problems
      .filter(({ id, isTentative }) => !isTentative || firing.has(id))
      .map((problem) => ({ ...problem, sinceMs: problem.sinceMs ?? firing.get(problem.id) ?? pending.get(problem.id) }));
  }
}

/** Views show only the start of the list, which one namespace must not fill. */
function fairOrder(problems: readonly Problem[]): Problem[] {
  const byNamespace = Map.groupBy(problems, ({ object }) => object?.namespace);
  const further = new Set([...byNamespace].flatMap(([namespace, all]) => (namespace ? all.slice(leadingMax) : [])));
  return [...problems.filter((problem) => !further.has(problem)), ...further];
}

async function visibleProblems(detector: StateDetector, facts: Facts, scope: SearchScope): Promise<Problem[]> {
  const allowed = await Promise.all(detector.resources.map((resource) => scope.mayList(resource)));
  const readable = detector.resources.filter((_, index) => allowed[index]);
  if (readable.length === 0 && !scope.isAdmin) return [];

  const isVisible = ({ object }: Problem) => {
    if (object && !scope.covers(object)) return false;
    return scope.isAdmin || readable.some(({ group, resource }) => group === object?.group && resource === object.resource);
  };
  const visible = (await detector.detect(facts)).filter(isVisible);
  return (await scope.mayList(r.pods)) ? visible : visible.map(({ pod: _, ...problem }) => problem);
}
