import { createHash } from 'node:crypto';

/** Names a backend. A Service has one per distinct set of settings. */
export function backendName(parts: readonly (string | number)[], settings: object): string {
  const text = JSON.stringify(settings);
  return [...parts, ...(text === '{}' ? [] : [createHash('sha256').update(text).digest('hex').slice(0, 12)])].join('_');
}
