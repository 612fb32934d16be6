/** Reads Traefik's middleware for headers. Pure. */
import type { Cors, HeaderChange } from '../model.ts';
import { type Fields, fieldsIn, textIn, textsIn, wholeIn } from '../values.ts';

export interface ReadHeaders {
  request: HeaderChange[];
  response: HeaderChange[];
  /** Overrides the host sent to pods. */
  host?: string;
  problem?: string;
}

export const isHeaderName = (name: string) => /^[\w!#$%&'*+.^`|~-]+$/.test(name);

/** An empty value removes the header. */
function changes(value: unknown): HeaderChange[] {
  return Object.entries(fieldsIn(value)).map(([name, text]) => {
    const to = textIn(text) ?? String(text ?? '');
    return { verb: to === '' ? 'del' : 'set', name, value: to };
  });
}

function transportSecurity({ stsSeconds, stsIncludeSubdomains, stsPreload }: Fields): string | undefined {
  const seconds = wholeIn(stsSeconds);
  const more = [stsIncludeSubdomains === true ? '; includeSubDomains' : '', stsPreload === true ? '; preload' : ''];
  return seconds === undefined ? undefined : `max-age=${seconds}${more.join('')}`;
}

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
    ...Object.entries(secure).flatMap(([name, value]): HeaderChange[] => (value ? [{ verb: 'set', name, value }] : [])),
    ...changes(fields.customResponseHeaders),
  ];
  const request = all.filter(({ name }) => name.toLowerCase() !== 'host');
  const host = all.find(({ name }) => name.toLowerCase() === 'host')?.value;
  const odd = [...request, ...response].find(({ name, value }) => !isHeaderName(name) || value.includes('\0'));
  const wrong = odd
    ? `the name or value of header ${odd.name}`
    : host && !/^[\w.-]+(:\d+)?$/.test(host)
      ? 'the Host header'
      : undefined;
  return { request, response, ...(host ? { host } : {}), ...(wrong ? { problem: `cannot set ${wrong}` } : {}) };
}

/** Undefined without CORS settings. */
export function corsOf(fields: Fields): Cors | undefined {
  const origins = textsIn(fields.accessControlAllowOriginList).filter((one) => /^[\x21-\x7e]+$/.test(one));
  const originPatterns = textsIn(fields.accessControlAllowOriginListRegex);
  if (origins.length + originPatterns.length === 0) return undefined;
  const exposed = textsIn(fields.accessControlExposeHeaders).join(', ');
  return {
    origins,
    ...(originPatterns.length > 0 ? { originPatterns } : {}),
    methods: textsIn(fields.accessControlAllowMethods).join(', '),
    headers: textsIn(fields.accessControlAllowHeaders).join(', '),
    ...(exposed ? { exposed } : {}),
    credentials: fields.accessControlAllowCredentials === true,
    maxAgeSeconds: wholeIn(fields.accessControlMaxAge) ?? 0,
  };
}
