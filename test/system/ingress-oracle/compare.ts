/**
 * Finds where Kontiki differs from the controller that a site is written for. Traefik decides about its own objects. It serves
 * ingress-nginx's too, but only imitates that: nginx decides about them, except for session affinity, which it lacks. Pure.
 */
import type { Observation } from './observation.ts';
import { asksBeforeBody, type Probe, type Site } from './site.ts';

export interface Trial {
  probe: Probe;
  kontiki: Observation;
  traefik: Observation;
  /** Only for the sites of ingress-nginx. */
  nginx?: Observation;
}

export interface SiteResult {
  site: Site;
  trials: Trial[];
}

export interface Difference extends Trial {
  site: Site;
  aspect: string;
  ours: string | undefined;
  theirs: string | undefined;
}

const affinityAspects = ['affinity', 'cookie.affinity'];

/** After another outcome, the other aspects say nothing new. */
function aspectsOf(ours: Observation, theirs: Observation): string[] {
  if (ours.outcome !== theirs.outcome) return ['outcome', 'certificate'];

  const all = Object.keys({ ...ours, ...theirs }).filter((aspect) => aspect !== 'rule');
  return ours.questions === theirs.questions ? all : all.filter((aspect) => !aspect.startsWith('auth.'));
}

/** nginx cannot escape the address to which a sign-in page returns. */
const unescaped = (value: string | undefined) => value?.replace(/(?<=[?&]rd=).*/, decodeURIComponent);

function differencesIn(site: Site, trial: Trial): Difference[] {
  const { kontiki, traefik, nginx } = trial;
  const between = (oracle: Observation, isDecided: (aspect: string) => boolean) =>
    aspectsOf(kontiki, oracle)
      .filter(isDecided)
      .map((aspect) => ({ ...trial, site, aspect, ours: kontiki[aspect], theirs: oracle[aspect] }))
      .filter(({ ours, theirs }) => ours !== theirs && unescaped(ours) !== theirs);

  // Traefik loses its cookie after a 100 Continue, and may choose another of several Ingresses than ingress-nginx does.
  const knowsAffinity = !asksBeforeBody(trial.probe) && (!nginx || site.ingresses.length === 1);
  const isOfAffinity = (aspect: string) => affinityAspects.includes(aspect);
  // ingress-nginx has a cookie for each path, and so keeps every session.
  const oracle = nginx ? { ...nginx, session: nginx.session && 'kept' } : traefik;
  return [...between(oracle, (aspect) => !isOfAffinity(aspect)), ...(knowsAffinity ? between(traefik, isOfAffinity) : [])];
}

export function differencesOf(results: readonly SiteResult[]): Difference[] {
  return results.flatMap(({ site, trials }) => trials.flatMap((trial) => differencesIn(site, trial)));
}
