/** Generates CORS rules. Pure. Source: Fetch standard, "CORS protocol". */
import type { Cors } from '../../routing/model.ts';
import { bounded, format, inChunks, word } from './haproxy-text.ts';

/** Responds to preflight requests directly, and adds the allowed origin to each response. */
export function corsLines(cors: Cors): string[] {
  const { origins, methods, headers, exposed, credentials, maxAgeSeconds, asksPods } = cors;
  const any = origins.some((origin) => origin === '*');
  const known = any ? '' : ' { var(txn.origin) -m found }';
  const given = (name: string, text: string) => (text ? [[name, text]] : []);
  const shared = [
    ['Access-Control-Allow-Origin', any ? '*' : '%[var(txn.origin)]'],
    ...given('Access-Control-Expose-Headers', written(exposed ?? '')),
    ...(credentials ? [['Access-Control-Allow-Credentials', 'true']] : []),
  ];
  const allowed = (method: string, header: string) => [
    ...given('Access-Control-Allow-Methods', method),
    ...given('Access-Control-Allow-Headers', header),
  ];
  // With credentials, browsers do not treat `*` as a wildcard.
  const orAsked = (list: string, name: string) => (list === '*' ? `%[req.fhdr(access-control-request-${name})]` : written(list));
  const responded = allowed(orAsked(methods, 'method'), orAsked(headers, 'headers'));
  const preflight = [...shared, ...responded, ['Access-Control-Max-Age', String(maxAgeSeconds)]];
  const setHeader = ([name, value]: string[]) => `set-header ${name} ${value}${known && ` if${known}`}`;

  return [
    ...(any
      ? []
      : inChunks(patternsOf(cors), patternsPerLine).map(
          (part) => `http-request set-var(txn.origin) req.hdr(origin) if { req.hdr(origin) -m reg -i -- ${part.join(' ')} }`,
        )),
    ...(asksPods
      ? []
      : [
          `http-request return status 204 ${preflight.map(([name, value]) => `hdr ${name} ${value}`).join(' ')} if ${isPreflight}${known}`,
        ]),
    ...(cors.answersOthers ? [`http-request return status 204 if ${isPreflight}`] : []),
    // Also haproxy's own responses get these, or a script could not tell a 401 or 503 from a network failure.
    ...shared.map((header) => `http-after-response ${setHeader(header)}`),
    ...allowed(written(methods), written(headers)).map((header) => `http-response ${setHeader(header)}`),
  ];
}

const isPreflight = 'METH_OPTIONS { req.hdr(access-control-request-method) -m found }';

const written = (list: string) => list && format(list);

/** Haproxy allows 64 words per line. */
const patternsPerLine = 50;

const patternsOf = ({ origins, originPatterns = [], matchesOneLabel }: Cors) => {
  const wildcard = matchesOneLabel ? '[a-z0-9-]+' : '.+';
  const known = origins.map((origin) => `^${origin.replace(/[^\w*]/gu, '\\$&').replaceAll('*', wildcard)}$`);
  return [...known, ...originPatterns].map((pattern) => word(bounded(pattern)));
};
