/** The URLs at which a rule of an IngressRoute is reached. Pure. */
import { portsFor } from '../entry-points.ts';
import { alternativesOf } from './rules.ts';
import type { IngressRoute, RouteRule } from './types.ts';

export function addressesOf({ spec }: IngressRoute, { match = '' }: RouteRule): string[] {
  const scheme = spec?.tls || !portsFor(spec?.entryPoints ?? []).includes(80) ? 'https' : 'http';

  const addresses = (alternativesOf(match) ?? []).map(({ host = '*', when }) => {
    const [path = '/'] = when.flatMap((one) =>
      !one.not && (one.what === 'path-is' || one.what === 'path-start') ? one.value : [],
    );
    return `${scheme}://${host}${path}`;
  });
  return [...new Set(addresses)];
}
