/**
 * Generates what happens when a pod closes its connection without a response (ADR 17). If that connection was reused, haproxy would
 * close the client's too, which tells the client to send the request again. `tcp-response` rules run before it decides that. Pure.
 */
import { timeoutMsMax } from './haproxy-settings.ts';

export const retries = 3;
const isRepeatable = '{ method GET HEAD OPTIONS }';

/** For the frontend. */
export const retryRules = [
  // A pod may have acted on the request before it closed.
  `http-request disable-l7-retry if !${isRepeatable}`,
  // `100 Continue` ends the wait for a response, so such a request gets a connection that is not reused.
  `http-request set-var(txn.pool) uuid if !${isRepeatable} { req.hdr(expect) -m found }`,
];

/** For the defaults of HTTP backends. `accept` leaves the request to haproxy, which repeats it or returns 502. */
export const retryDefaults = `  retry-on conn-failure empty-response
  tcp-response inspect-delay ${timeoutMsMax}
  tcp-response content accept if ${isRepeatable} { txn.conn_retries lt ${retries} } || !{ bc_reused }
`;

/** Waits for the response, and starts Lua only if none comes. Each backend needs it, since a rule in the defaults cannot wait. */
export const noResponseLine = '  tcp-response content lua.no-response unless { status -m found }\n';
