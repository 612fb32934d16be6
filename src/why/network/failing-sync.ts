/** A node whose sync keeps failing forwards traffic by an outdated state, however right the object and its pods are. */
import { trafficLoops } from '../../machinery/diagnosis/failing-loops.ts';
import type { Service } from '../../machinery/kinds/types.ts';
import { listed } from '../../machinery/values/words.ts';
import { type Cause, cause, type Explanation } from '../explanation.ts';
import type { Sources } from '../sources.ts';
import { isBuiltInDns } from './service.ts';

type Explain<T> = (object: T, sources: Sources) => Promise<Explanation>;

export function withRouteSync<T>(explain: Explain<T>): Explain<T> {
  return async (route, sources) => {
    const explanation = await explain(route, sources);
    // Another controller serves it.
    if (explanation.state === 'not served here') return explanation;
    return withFailures(explanation, { own: trafficLoops.routes, other: trafficLoops.services }, sources);
  };
}

export function withServiceSync(explain: Explain<Service>): Explain<Service> {
  return async (service, sources) => {
    const { type, clusterIP } = service.spec ?? {};
    const isOnlyDns = type === 'ExternalName' || clusterIP === 'None' || isBuiltInDns(service, sources);
    const own = isOnlyDns ? trafficLoops.dns : trafficLoops.services;
    return withFailures(await explain(service, sources), { own, other: trafficLoops.routes }, sources);
  };
}

/** Only some of the object's clients depend on the `other` loop, so its failure is a note. */
async function withFailures(explanation: Explanation, loops: { own: string; other: string }, sources: Sources) {
  const [own, other] = await Promise.all([causeOf(loops.own, sources), causeOf(loops.other, sources)]);
  const noted = other ? { ...explanation, notes: [other.why, ...(explanation.notes ?? [])] } : explanation;
  if (!own) return noted;

  const { why, fixes, causes = [] } = noted;
  return { ...noted, why: [own.why, ...why], fixes: [own.fix ?? [], fixes].flat(), causes: [own, ...causes] };
}

async function causeOf(loop: string, sources: Sources): Promise<Cause | undefined> {
  const failures = sources.failuresOf(loop);
  const [first] = failures;
  if (!first) return undefined;

  const nodes = listed([...new Set(failures.map(({ node }) => node))]);
  const why = `the sync loop "${loop}" keeps failing on ${nodes}, so traffic there follows an outdated state and may not reach the pods`;
  // The error may quote another namespace's object.
  if (await sources.isAdmin()) return cause('sync-failing', `${why}: ${first.error}`, 'correct what the error names');
  return cause('sync-failing', why, 'ask an administrator to run kontiki why cluster');
}
