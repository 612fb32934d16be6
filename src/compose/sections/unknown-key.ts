/**
 * Tells a typo from other keys that no section reads. Docker Compose refuses every key outside the specification, which keeps
 * growing. Here only a key that stands for a supported one is an error: its setting would be lost.
 */
import { nearest } from '../../lib/text/nearest.ts';
import type { Note } from '../sources.ts';

/** The unsupported keys of the specification that resemble a supported one. */
const lookalikes = new Set(['cpuset']);

export function unknownKeyNote(key: string, read: readonly string[]): Pick<Note, 'text' | 'isError'> {
  const meant = lookalikes.has(key) ? undefined : nearest(key, read, key.length < 5 ? 1 : 2);
  if (meant === undefined) return { text: 'is ignored' };
  return { text: `is not a Compose key; did you mean ${meant}? To keep it, name it x-${key}`, isError: true };
}
