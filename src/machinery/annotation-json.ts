/** Values in annotations, which only hold text. */
import { tryParse } from '../lib/json.ts';
import type { KubeObject } from './types.ts';

/** Undefined also for other text: whoever may write the object may have put it there. */
export function jsonIn({ metadata }: Pick<KubeObject, 'metadata'>, annotation: string): unknown {
  const text = metadata.annotations?.[annotation];
  return text === undefined ? undefined : tryParse(text);
}
