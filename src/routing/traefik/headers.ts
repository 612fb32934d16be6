/** Reads Traefik's middleware for headers. Pure. */
import { type Authority, asAuthority, asExpression, asText } from '../checked.ts';
import type { Cors, HeaderChange } from '../model.ts';
import { headerChange } from '../route-options.ts';
import { type Fields, fieldsIn, textIn, textsIn, wholeIn } from '../values.ts';

export interface ReadHeaders {
  request: HeaderChange[];
  response: HeaderChange[];
  /** Overrides the host sent to pods. */
  host?: Authority;
}

/** An empty value removes the header. */
function changes(value: unknown): HeaderChange[] {
  return Object.entries(fieldsIn(value)).map(([name, text]) => {
    const to = typeof text === 'string' ? text : text === null ? '' : JSON.stringify(text);
    return headerChange(to === '' ? 'del' : 'set', name, to);
  });
}

function transportSecurity({ stsSeconds, stsIncludeSubdomains, stsPreload }: Fields): string | undefined {
  const seconds = wholeIn(stsSeconds);
  const more = [stsIncludeSubdomains === true ? '; includeSubDomains' : '', stsPreload === true ? '; preload' : ''];
  return seconds === undefined ? undefined : `max-age=${seconds}${more.join('')}`;
}

/** Throws RoutingError. */
export function headersOf(fields: Fields): ReadHeaders {
  const all = changes(fields.customRequestHeaders);
  const secure: Record<string, string | undefined> = {
    'Strict-Transport-Security': transportSecurity(fields),
    'X-Frame-Options': textIn(fields.customFrameOptionsValue) || (fields.frameDeny === true ? 'DENY' : undefined),
    'X-Content-Type-Options': fields.contentTypeNosniff === true ? 'nosniff' : undefined,
    'X-XSS-Protection': textIn(fields.customBrowserXSSValue) || (fields.browserXssFilter === true ? '1; mode=block' : undefined),
    'Content-Security-Policy': textIn(fields.contentSecurityPolicy),
    'Content-Security-Policy-Report-Only': textIn(fields.contentSecurityPolicyReportOnly),
    'Referrer-Policy': textIn(fields.referrerPolicy),
    'Permissions-Policy': textIn(fields.permissionsPolicy),
    'Feature-Policy': textIn(fields.featurePolicy),
  };
  const response = [
    ...Object.entries(secure).flatMap(([name, value]): HeaderChange[] => (value ? [headerChange('set', name, value)] : [])),
    ...changes(fields.customResponseHeaders),
    ...(fields.addVaryHeader === true ? [headerChange('add', 'Vary', 'Origin')] : []),
  ];
  const request = all.filter(({ name }) => name.toLowerCase() !== 'host');
  const host = all.find(({ name }) => name.toLowerCase() === 'host')?.value;
  return { request, response, ...(host ? { host: asAuthority(host) } : {}) };
}

/** Undefined without CORS settings. Throws RoutingError. */
export function corsOf(fields: Fields): Cors | undefined {
  // Traefik compares origins literally, so one that contains an asterisk matches nothing.
  const isUsable = (origin: string) => origin === '*' || (/^[\x21-\x7e]+$/.test(origin) && !origin.includes('*'));
  const origins = textsIn(fields.accessControlAllowOriginList).filter(isUsable);
  const originPatterns = textsIn(fields.accessControlAllowOriginListRegex);
  if (origins.length + originPatterns.length === 0) return undefined;

  const joined = (list: unknown) => asText(textsIn(list).join(', '));
  const exposed = joined(fields.accessControlExposeHeaders);
  return {
    origins: origins.map(asText),
    ...(originPatterns.length > 0 ? { originPatterns: originPatterns.map(asExpression) } : {}),
    methods: joined(fields.accessControlAllowMethods),
    headers: joined(fields.accessControlAllowHeaders),
    ...(exposed ? { exposed } : {}),
    credentials: fields.accessControlAllowCredentials === true,
    maxAgeSeconds: wholeIn(fields.accessControlMaxAge) ?? 0,
  };
}
