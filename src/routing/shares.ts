/** Splits requests between backends by weight. Pure. */
import type { Id } from './checked.ts';
import { RoutingError } from './errors.ts';
import type { Condition } from './model.ts';

export interface Share {
  /** Selects among the requests that no earlier share took. Omitted: all of them. */
  when?: Condition;
  backend: Id;
}

/** Each share is a fraction of what the earlier ones left. Throws RoutingError. */
export function sharesBy(weighted: readonly { weight: number; backend: Id }[]): Share[] {
  const counting = weighted.filter(({ weight }) => weight > 0);
  let left = counting.reduce((sum, { weight }) => sum + weight, 0);
  if (counting.length > 1 && ![left, ...counting.map(({ weight }) => weight)].every(Number.isSafeInteger))
    throw new RoutingError('InvalidValue', 'weights must be whole numbers');

  return counting.map(({ weight, backend }) => {
    const share: Share = { backend, ...(left > weight ? { when: { what: 'share', part: weight, of: left } } : {}) };
    left -= weight;
    return share;
  });
}
