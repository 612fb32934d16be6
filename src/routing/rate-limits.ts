/** ingress-nginx's request limits per client. Pure. Source: its documentation, "Rate Limiting". */
import type { Cidr } from './checked.ts';
import type { Rate } from './model.ts';

/** haproxy has this many counters for a request. Further limits have no effect. */
export const ratesMax = 3;

export interface LimitAnnotations {
  perSecond?: number;
  perMinute?: number;
  burstMultiplier?: number;
  exempt?: Cidr[];
}

/** A window as long as the burst multiplier allows nginx's burst, and then its rate. Of two rates, the lower one counts. */
export function rateOf({ perSecond, perMinute, burstMultiplier = 5, exempt }: LimitAnnotations): Rate | undefined {
  const isByMinute = perMinute && (!perSecond || perMinute < perSecond * 60);
  const [count, seconds] = isByMinute ? [perMinute, 60] : [perSecond, 1];
  if (!count) return undefined;

  const most = Math.min(count * burstMultiplier + 1, 2 ** 31 - 1);
  return { most, seconds: seconds * burstMultiplier, status: 503, ...(exempt && { exempt }) };
}
