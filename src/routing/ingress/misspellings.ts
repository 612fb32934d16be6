/** Finds the annotation of ingress-nginx that a mistyped name stands for. Pure. */
import { nearest } from '../../lib/text/nearest.ts';
import { nginx } from './dialects.ts';

const domain = 'nginx.ingress.kubernetes.io';
const known = Object.keys(nginx.readers);

/** Two swapped letters count as two. With more, real annotations would pass for others. */
const distanceMax = 2;

function similarTo(word: string, all: readonly string[]): string | undefined {
  const candidates = all.filter(({ length }) => Math.abs(length - word.length) <= distanceMax);
  return nearest(word, candidates, distanceMax);
}

/** Without its prefix. Undefined for a name that is right, or like no other. */
export function meantBy(name: string): string | undefined {
  const [prefix = '', short = ''] = name.split('/');
  if ((prefix === domain && known.includes(short)) || !similarTo(prefix, [domain])) return undefined;
  return similarTo(short, known);
}

export const suggestionOf = (short: string): string => `did you mean ${domain}/${short}?`;
