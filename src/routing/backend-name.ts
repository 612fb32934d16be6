import { createHash } from 'node:crypto';
import { asId, type Id } from './checked.ts';

/** Names a backend. A Service has one per distinct set of settings. Throws RoutingError. */
export function backendName(parts: readonly (string | number)[], settings: object): Id {
  const text = JSON.stringify(settings);
  return asId([...parts, ...(text === '{}' ? [] : [createHash('sha256').update(text).digest('hex').slice(0, 12)])].join('_'));
}
