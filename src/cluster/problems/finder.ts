/** Runs the detectors: for the leader's alerts, and for a user's request. */
import { areaOf, type Problem, type ProblemList } from '../../machinery/diagnosis/problems.ts';
import * as r from '../../machinery/resources/resources.ts';
import type { SearchScope } from '../../why/search-scope.ts';
import type { Sources } from '../../why/sources.ts';
import type { Detector, SearchDetector, StateDetector } from './detector.ts';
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

  /**
   * The problems that may fire alerts. Those of search detectors are taken from `searched`, a recent `list`. An area is undefined
   * if one of its detectors has failed.
   */
  async byArea(searched: ProblemList | undefined): Promise<Record<string, Problem[] | undefined>> {
    const facts = new Facts(this.#node, this.#cache, false);

    const found: Record<string, Problem[] | undefined> = {};
    for (const [area, ofArea] of Map.groupBy(this.#detectors, ({ area }) => area)) {
      try {
        const current = await Promise.all(ofArea.map(async (detector) => ('detect' in detector ? detector.detect(facts) : [])));
        const searchers = ofArea.filter((detector) => 'search' in detector);
        const listed = searchers.length > 0 ? listedOf(area, searchers, searched) : [];
        found[area] = listed && [...listed, ...current.flat()];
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
    const { alerts, waiting = [] } = this.#node.alerts();
    const alerted = new Set([...alerts.filter(({ endedMs }) => endedMs === undefined), ...waiting].map(({ id }) => id));
    const run = async (detector: Detector) => {
      try {
        return await ('search' in detector ? detector.search(scope, sources, alerted) : visibleProblems(detector, facts, scope));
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

/** Undefined if the list has none, but is incomplete. One silent node must not hide what the others have reported. */
function listedOf(area: string, searchers: readonly SearchDetector[], list: ProblemList | undefined): Problem[] | undefined {
  if (!list) return undefined;

  const listed = list.items.filter(({ id }) => areaOf(id) === area);
  const isCut = list.more > 0 && list.items.at(-1)?.severity === 'critical';
  const isUnknown = list.unknown.some(({ check }) => searchers.some(({ name }) => name === check));
  return listed.length === 0 && (isCut || isUnknown) ? undefined : listed;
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
