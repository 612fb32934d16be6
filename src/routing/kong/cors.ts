/** Reads Kong's CORS plugin. Pure. */
import { asExpression, asText, type Expression } from '../checked.ts';
import type { Cors } from '../model.ts';
import { problemIn } from '../replacements.ts';
import { areOrigins, type Fields, textsIn, wholeIn } from '../values.ts';

const allMethods = ['GET', 'HEAD', 'PUT', 'PATCH', 'POST', 'DELETE', 'OPTIONS', 'TRACE', 'CONNECT'];
/** The browsers' default. Source: Fetch standard, "CORS-preflight fetch". */
const usualSeconds = 5;

const isPlain = (origin: string) => /^[A-Za-z0-9.:/-]+$/.test(origin);

/** Non-literal origins are regular expressions, matched against the host only unless they contain a colon. */
function patternOf(origin: string): Expression {
  const inner = origin.replace(/^\^/, '').replace(/\$$/, '');
  return asExpression(inner.includes(':') ? `^(?:${inner})$` : `^[a-z]+://(?:${inner})(?::[0-9]+)?$`);
}

/** The plugin's settings, or why they are unsupported. */
export function corsOf(config: Fields): Cors | string {
  const credentials = config.credentials === true;
  const origins = textsIn(config.origins);
  if (!areOrigins(origins)) return 'has too many origins, or one that is too long';
  const any = origins.length === 0 || origins.includes('*');
  // Browsers reject `*` together with credentials, so the request's origin is echoed.
  const expressions = any ? [] : origins.filter((one) => !isPlain(one));
  const problem = expressions.map(problemIn).find(Boolean);
  if (problem) return problem;
  const originPatterns = any && credentials ? [asExpression('^.+$')] : expressions.map(patternOf);
  const lists = [config.methods, config.headers, config.exposed_headers].map(textsIn);
  if (lists.some((list) => list.length > 100 || !list.every((one) => /^[\w*-]+$/.test(one))))
    return 'has invalid or too many methods or headers';
  const [methods, headers, exposed] = lists.map((list) => list.join(','));
  return {
    origins: (any ? (credentials ? [] : ['*']) : origins.filter(isPlain)).map(asText),
    ...(originPatterns.length > 0 ? { originPatterns } : {}),
    methods: asText(methods || allMethods.join(',')),
    headers: asText(headers || '*'),
    ...(exposed ? { exposed: asText(exposed) } : {}),
    credentials,
    maxAgeSeconds: wholeIn(config.max_age) ?? usualSeconds,
    ...(config.preflight_continue === true ? { asksPods: true } : {}),
  };
}
