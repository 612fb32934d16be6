/** Finds the supported annotation that a mistyped name stands for. Pure. */
import { nearest } from '../../lib/text/nearest.ts';
import { type Dialect, dialects } from './dialects.ts';

export interface MeantAnnotation {
  dialect: Dialect;
  domain: string;
  /** Without the domain. */
  short: string;
}

/** The first wins a tie. */
const domains = [
  'nginx.ingress.kubernetes.io',
  'traefik.ingress.kubernetes.io',
  'ingress.kubernetes.io',
  'haproxy-ingress.github.io',
  'haproxy.org',
  'nginx.org',
  'nginx.com',
  'konghq.com',
];

const wordsIn = (domain: string) => domain.split(/[.-]/);
const words = new Set(domains.flatMap(wordsIn));

const dialectsByDomain = new Map(domains.map((domain) => [domain, dialects.find(({ prefix }) => prefix.test(`${domain}/`))!]));
const namesByDomain = new Map(domains.map((domain) => [domain, Object.keys(dialectsByDomain.get(domain)!.readers)]));

/** Without a prefix, a single word such as `plugins` may mean anything. */
const distinctNames = new Set([...namesByDomain.values()].flat().filter((name) => /[.-]/.test(name)));

/** Two swapped letters count as two. With more, real annotations would pass for others. */
const distanceMax = 2;

const annotationAt = (domain: string, short: string) => ({ dialect: dialectsByDomain.get(domain)!, domain, short });

function nearestIn(candidates: readonly string[], written: string, distance: number): MeantAnnotation | undefined {
  const short = nearest(written, [...new Set(candidates.flatMap((domain) => namesByDomain.get(domain)!))], distance);
  return short ? annotationAt(candidates.find((domain) => namesByDomain.get(domain)!.includes(short))!, short) : undefined;
}

/** Undefined for a name that is right, or like no other. */
export function meantBy(name: string): MeantAnnotation | undefined {
  const [prefix = '', short] = name.split('/');
  if (short === undefined) return withoutSlash(name.toLowerCase());
  if (!domains.includes(prefix)) return withOtherPrefix(prefix, short);
  return namesByDomain.get(prefix)!.includes(short) ? undefined : nearestIn([prefix], short, distanceMax);
}

/** The prefix is missing, or a dot stands for its slash. */
function withoutSlash(name: string): MeantAnnotation | undefined {
  if (distinctNames.has(name)) return nearestIn(domains, name, 0);
  const short = distinctNames.values().find((one) => name.endsWith(`.${one}`));
  return short ? withOtherPrefix(name.slice(0, -short.length - 1), short) : undefined;
}

/** A prefix with a word of its own, such as `higress.io`, is another program's. */
function withOtherPrefix(prefix: string, short: string): MeantAnnotation | undefined {
  const spelt = prefix.toLowerCase().replace(/\bk8s\b/, 'kubernetes');
  const near = nearest(spelt, domains, distanceMax);
  if (near) return nearestIn([near], short, distanceMax) ?? annotationAt(near, short);

  // Words are left out, or in another order.
  const own = wordsIn(spelt);
  if (!own.every((word) => words.has(word))) return undefined;
  const shared = (domain: string) => wordsIn(domain).filter((word) => own.includes(word)).length;
  const likeliestFirst = domains.toSorted((a, b) => shared(b) - shared(a));
  return nearestIn(likeliestFirst, short, distanceMax);
}

export const suggestionOf = ({ domain, short }: MeantAnnotation): string => `did you mean ${domain}/${short}?`;
