/** Extracts the reason and the requested delay from error responses of registries and token services. */

import { tryParse } from '../../lib/collections/json.ts';
import { cutText } from '../../lib/text/cut-text.ts';
import type { RegistryResponse } from './registry-connections.ts';

const bodyBytesMax = 64 * 1024;
const reasonLengthMax = 500;

/** The reason, in the form ` (…)`; empty without a reason. Reads the body. */
export async function reasonOf(response: RegistryResponse): Promise<string> {
  const body = await response.bytes(bodyBytesMax);
  if (!body) return '';
  const text = body.toString();
  // HTML pages contain no useful line.
  const reason = reasonIn(text) ?? (response.headers['content-type']?.startsWith('text/plain') ? text : '');
  const line = reason.replace(/[\s\p{Cc}]+/gu, ' ').trim();
  return line === '' ? '' : ` (${line.length > reasonLengthMax ? `${cutText(line, reasonLengthMax)}…` : line})`;
}

/** The errors of the distribution specification, or the `details` or `message` of some token services. */
function reasonIn(text: string): string | undefined {
  const body = tryParse(text);
  if (body === undefined || body === null) return undefined;
  const { errors, details, message } = body as Record<string, unknown>;
  const messages = Array.isArray(errors) ? errors.map((error) => error?.message || error?.code) : [details ?? message];
  return messages.filter((each) => typeof each === 'string').join('; ');
}
