/** Reads Traefik's ForwardAuth middleware. Pure. Source: Traefik's documentation, "ForwardAuth". */

import { asExpression, asText, isHeaderName } from '../checked.ts';
import { problemIn } from '../expressions.ts';
import { addressIn, authorityOf } from '../external-auth.ts';
import type { Draft } from '../route-options.ts';
import { type Fields, fieldsIn, textIn, textsIn } from '../values.ts';

/**
 * Returns the reason if unsupported, or throws RoutingError. `trustForwardHeader` has no effect: the proxy always sets the forwarding headers itself.
 * Responses are limited by its buffer, not by `maxResponseBodySize`.
 */
export function forwardAuth(fields: Fields, draft: Draft, namespace: string): string | undefined {
  const { insecureSkipVerify, caSecret, certSecret } = fieldsIn(fields.tls);
  const address = addressIn(textIn(fields.address) ?? '');
  if (!address) return 'requires an address such as http://authelia.auth.svc/api/authz/forward-auth';
  if (draft.signIn) return 'adds a second auth server, but only one is supported';
  if (fields.forwardBody === true) return 'sets forwardBody, which is not supported';
  if (textIn(caSecret) || textIn(certSecret)) return 'sets caSecret or certSecret, which is not supported';
  const [responseHeaders, shown] = [textsIn(fields.authResponseHeaders), textsIn(fields.authRequestHeaders)];
  if (!responseHeaders.every(isHeaderName) || !shown.every(isHeaderName)) return 'lists invalid header names';
  const responseHeadersPattern = textIn(fields.authResponseHeadersRegex);
  const problem = responseHeadersPattern && problemIn(responseHeadersPattern);
  if (problem) return `has an invalid authResponseHeadersRegex: ${problem}`;
  const page = textIn(fields.authSigninURL);
  if (page && !/^(https?:\/\/|\/)[^\s\p{Cc}]{0,2000}$/u.test(page)) return 'has an authSigninURL that is not a URL';
  const cookies = textsIn(fields.addAuthCookiesToResponse).map(asText);
  const { requestHeaders, paths, ...others } = draft.backendOptions;
  if (requestHeaders || paths)
    draft.backendOptions = { ...others, beforeSignIn: { ...(requestHeaders && { requestHeaders }), ...(paths && { paths }) } };
  draft.signIn = {
    namespace,
    address,
    path: [asText(address.path)],
    responseHeaders,
    speaks: fields.preserveLocationHeader === true ? {} : { base: asText(`${address.scheme}://${authorityOf(address)}`) },
    ...(insecureSkipVerify === true ? { trustsAny: true } : {}),
    ...(fields.preserveRequestMethod === true ? { method: [{ part: 'method' }] } : {}),
    ...(shown.length > 0 ? { shown } : {}),
    ...(responseHeadersPattern ? { responseHeadersPattern: asExpression(responseHeadersPattern) } : {}),
    ...(cookies.length > 0 ? { cookies } : {}),
    ...(page ? { page: [asText(page)] } : {}),
  };
  return undefined;
}
