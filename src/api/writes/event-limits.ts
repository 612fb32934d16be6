/**
 * How much space Events may take, and which of them give way. The leader deletes those before a limit is reached. The API refuses
 * Events only when they come faster than that. Pure.
 */
import type { StoreRecord } from '../../store/types.ts';
import { namespaceOfKey } from './namespace-sizes.ts';

/** Events may fill the state up to this share of its budget, which is below the alert. */
const fillPercent = 70;
/** In a fuller state they keep this share, as long as the state exceeds its budget by no more. */
const reservePercent = 10;
/** Shares of a limit. The gap makes deletions rare, since choosing them takes a scan. */
const trimFromPercent = 80;
const trimToPercent = 60;

/** The limit for all Events. `otherBytes` is the size of the state without them. */
export function eventBytesMax(budgetBytes: number, otherBytes: number): number {
  const share = (percent: number) => (budgetBytes * percent) / 100;
  const reserve = Math.min(share(reservePercent), share(100 + reservePercent) - otherBytes);
  return Math.max(0, reserve, share(fillPercent) - otherBytes);
}

/** How many bytes of Events should be deleted now. */
export function bytesToTrim(eventBytes: number, bytesMax: number): number {
  return eventBytes > (bytesMax * trimFromPercent) / 100 ? eventBytes - (bytesMax * trimToPercent) / 100 : 0;
}

/** Events that weigh `surplus` together. Each is the oldest of the namespace whose remaining Events weigh most. */
export function surplusEvents(
  events: readonly StoreRecord[],
  surplus: number,
  weightOf: (event: StoreRecord) => number,
): StoreRecord[] {
  if (surplus <= 0) return [];

  // An Event's rank is the weight that its namespace has when it is the oldest one left.
  const weights = new Map<string | undefined, number>();
  const ranked = events
    .toSorted((a, b) => b.modRevision - a.modRevision)
    .map((event) => {
      const namespace = namespaceOfKey(event.key);
      const rank = (weights.get(namespace) ?? 0) + weightOf(event);
      weights.set(namespace, rank);
      return { event, rank };
    })
    .sort((a, b) => b.rank - a.rank);

  const chosen: StoreRecord[] = [];
  let left = surplus;
  for (const { event } of ranked) {
    if (left <= 0) break;
    chosen.push(event);
    left -= weightOf(event);
  }
  return chosen;
}
