/** Posts a message to a receiver, and extracts the reason for a rejection. */

import { unescape as decoded } from 'node:querystring';
import { isNotTlsError } from '../../../lib/net/system-trust.ts';
import { NodeError } from '../../../lib/node-error.ts';
import { readUpTo } from '../../../lib/streams/read-all.ts';
import { cutText } from '../../../lib/text/cut-text.ts';
import type { Message } from '../messages.ts';

const sendMsMax = 15_000;
/** More redirects count as a loop. */
const redirectsMax = 5;
/** The redirects that preserve method and body; after all others a client would send a GET (RFC 9110, 15.4). */
const sameRequest = [307, 308];
const responseBytesMax = 16 << 10;
const reasonMax = 200;

/** Rejects with NodeError 'AlertNotSent' or the connection error. */
export async function postMessage({ method, url, headers, body }: Message, signal: AbortSignal): Promise<void> {
  // Loaded only when there is something to send.
  const { OutgoingClient, redirectTarget } = await import('../../../lib/http/client.ts');
  const client = new OutgoingClient({ verifies: 'remote' });
  const limited = AbortSignal.any([signal, AbortSignal.timeout(sendMsMax)]);
  const { authorization: _, ...withoutToken } = headers;
  let at = new URL(url);
  let sent = withCredentials(headers, at);

  for (let redirects = 0; ; redirects++) {
    const target = new URL(`${at.origin}${at.pathname}${at.search}`);
    const request = { method: method ?? 'POST', headers: { ...sent, connection: 'close' }, body, signal: limited };
    const response = await client.sendOnce(target, request).catch(rethrowWithFix);
    const { status } = response;
    const text = (await readUpTo(response.message, responseBytesMax)).toString();
    if (status < 300) return;

    const next = redirectTarget(response);
    if (!next) throw refused(`the server returned ${status}${reasonIn(text)}`);
    if (!sameRequest.includes(status))
      throw refused(`the server returned ${status}: the endpoint has moved to ${next.origin}; update the URL`);
    if (redirects === redirectsMax) throw refused('too many redirects');
    // Credentials must not leak to another origin.
    if (next.origin !== at.origin) sent = withCredentials(withoutToken, next);
    at = next;
  }
}

const refused = (why: string) => new NodeError('AlertNotSent', why);

function rethrowWithFix(error: unknown): never {
  if (error instanceof Error && error.name === 'TimeoutError')
    throw refused("no response in time: check the URL's host and port, and the firewalls between the nodes and that host");
  if (isNotTlsError(error)) throw refused('the server does not use TLS: begin the URL with http://, or check its port');
  throw error;
}

/** Adds the credentials in the URL, unless there is a token. */
function withCredentials(headers: Message['headers'], { username, password }: URL): Message['headers'] {
  if (headers.authorization !== undefined || (username === '' && password === '')) return headers;
  const pair = [username, password].map(decoded).join(':');
  return { ...headers, authorization: `Basic ${Buffer.from(pair).toString('base64')}` };
}

/** The service's error as `: …`: Telegram in `description`, Discord in `message`, ntfy in `error`, Slack as plain text. */
function reasonIn(text: string): string {
  let reason: unknown = /^\s*</.test(text) ? '' : text;
  try {
    const { description, message, error, parameters } = JSON.parse(text);
    const chat = parameters?.migrate_to_chat_id;
    reason = [description, message, error].find((each) => typeof each === 'string') ?? text;
    if (chat !== undefined) reason = `${reason}; set chat: "${chat}"`;
  } catch {
    // Plain text, or an HTML page without a useful line.
  }
  const line = String(reason)
    .replace(/[\s\p{Cc}]+/gu, ' ')
    .trim();
  return line === '' ? '' : `: ${line.length > reasonMax ? `${cutText(line, reasonMax)}…` : line}`;
}
