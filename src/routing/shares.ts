/** Splits requests between backends by weight. Pure. */
import type { Condition } from './model.ts';

export interface Share {
  /** Selects among the requests that no earlier share took. Omitted: all of them. */
  when?: Condition;
  backend: string;
}

/** Each share is a fraction of what the earlier ones left. */
export function sharesBy(weighted: readonly { weight: number; backend: string }[]): Share[] {
  const counting = weighted.filter(({ weight }) => weight > 0);
  return counting.map(({ weight, backend }, index) => {
    const left = counting.slice(index).reduce((sum, one) => sum + one.weight, 0);
    return { backend, ...(left > weight ? { when: { what: 'share', part: weight, of: left } } : {}) };
  });
}
