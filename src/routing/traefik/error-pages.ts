/** Reads Traefik's middleware that replaces error responses by the pages of a Service. Pure. Source: Traefik's documentation, "Errors". */
import { asName, asText } from '../checked.ts';
import type { FindService } from '../finders.ts';
import type { BackendOptions, ErrorPage, StatusRange } from '../model.ts';
import { type RoutingProblem, unavailableText } from '../problems.ts';
import type { Draft } from '../route-options.ts';
import { type Fields, fieldsIn, textIn, textsIn, wholeIn } from '../values.ts';

/** Enough in practice; haproxy limits the line length. */
const rangesMax = 40;

/** `500`, `500-599`, or several of them with commas. Undefined for anything else. */
function rangesIn(texts: readonly string[]): StatusRange[] | undefined {
  const ranges = texts
    .flatMap((text) => text.split(','))
    .map((text): StatusRange => {
      const [, first, last = first] = /^\s*(\d{3})(?:-(\d{3}))?\s*$/.exec(text) ?? [];
      return { first: Number(first), last: Number(last) };
    });
  return ranges.length <= rangesMax && ranges.every(({ first, last }) => first <= last) ? ranges : undefined;
}

/** Returns the reason if unsupported. */
export function errorPages(fields: Fields, draft: Draft, namespace: string): string | undefined {
  const { name, namespace: of, kind = 'Service', port: given, scheme } = fieldsIn(fields.service);
  const [service, port] = [textIn(name) ?? '', wholeIn(given) ?? textIn(given) ?? ''];
  if (!/^[a-z\d-]{1,63}$/.test(service) || !/^[a-z\d-]{1,63}$/.test(String(port)))
    return 'requires service.name and service.port';
  if (kind !== 'Service' || (of && of !== namespace)) return 'supports only a Service of its own namespace';
  const statuses = rangesIn(textsIn(fields.status));
  if (!statuses?.length) return 'requires status to be a list such as ["404", "500-599"]';
  const rewrites: ErrorPage['rewrites'] = [];
  for (const [text, value] of Object.entries(fieldsIn(fields.statusRewrites))) {
    const [ranges, to = 0] = [rangesIn([text]), wholeIn(value)];
    if (!ranges || to < 200 || to > 599) return 'has statusRewrites that are not status codes';
    rewrites.push(...ranges.map((range) => ({ ...range, to })));
  }
  const path = `/${(textIn(fields.query) ?? '').replace(/^\//, '')}`;
  if (!/^[\x21-\x7e]{1,2000}$/.test(path)) return 'has a query that is not a URL path';
  const server = {
    at: { namespace: asName(namespace), service: asName(service), port: typeof port === 'number' ? port : asName(port) },
    ...((scheme ?? (port === 443 && 'https')) === 'https' && { tls: 'unchecked' as const }),
  };
  const page: ErrorPage = { server, statuses, rewrites, path: asText(path), ...(!draft.signIn && { coversAuth: true }) };
  draft.backendOptions.errorPages ??= [];
  draft.backendOptions.errorPages.push(page);
  return undefined;
}

/** The Services of error pages that cannot serve them. Those of another namespace than the route's are not revealed. */
export function errorPageProblems(
  { errorPages: pages = [] }: BackendOptions,
  routeNamespace: string,
  findService: FindService,
): RoutingProblem[] {
  return pages.flatMap(({ server: { at } }) => {
    if (at.namespace !== routeNamespace) return [];

    const ports = findService(at.namespace, at.service)?.spec?.ports;
    if (ports?.some(({ name, port }) => name === at.port || port === at.port)) return [];
    return {
      reason: 'ErrorPagesMissing',
      message: `Error pages are not shown: ${unavailableText(at.namespace, at.service, at.port)}`,
    };
  });
}
