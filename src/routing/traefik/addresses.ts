/** The URLs at which the rules of an IngressRoute are reached. Pure. */
import { portsFor } from '../entry-points.ts';
import { type Alternative, servedAlternativesOf } from './rules.ts';
import type { IngressRoute } from './types.ts';

/** One list for each rule. */
export function addressesOf({ spec }: IngressRoute): string[][] {
  const scheme = spec?.tls || !portsFor(spec?.entryPoints ?? []).includes(80) ? 'https' : 'http';
  const addressOf = ({ host, when }: Alternative) => {
    const [path = '/'] = when.flatMap((one) =>
      !one.not && (one.what === 'path-is' || one.what === 'path-start') ? one.value : [],
    );
    return `${scheme}://${host ?? '*'}${path}`;
  };
  return servedAlternativesOf(spec?.routes ?? []).map((alternatives) => [...new Set(alternatives.map(addressOf))]);
}
