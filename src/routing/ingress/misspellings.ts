/** Finds the annotation of ingress-nginx that a mistyped name stands for. Pure. */
import { nearest } from '../../lib/text/nearest.ts';
import { nginx } from './dialects.ts';

const domain = 'nginx.ingress.kubernetes.io';
const known = Object.keys(nginx.readers);

/** Two swapped letters count as two. With more, real annotations would pass for others. */
const distanceMax = 2;

/** Without its prefix. Undefined for a name that is right, or like no other. */
export function meantBy(name: string): string | undefined {
  const [prefix = '', short = ''] = name.split('/');
  if ((prefix === domain && known.includes(short)) || !nearest(prefix, [domain], distanceMax)) return undefined;
  return nearest(short, known, distanceMax);
}

export const suggestionOf = (short: string): string => `did you mean ${domain}/${short}?`;
