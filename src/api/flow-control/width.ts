/** Estimates a request's width in seats. Long lists are the most expensive requests. Pure. */

const objectsPerSeat = 100;
const seatsMax = 100;

export interface ListSize {
  /** Number of objects under the list's prefix. */
  stored: number;
  limit: number | undefined;
  /** The list has a selector, so objects are scanned until enough match. */
  selects: boolean;
}

export function widthOfList({ stored, limit, selects }: ListSize): number {
  const seen = selects || !limit ? stored : Math.min(limit, stored);
  return Math.min(seatsMax, Math.max(1, Math.ceil(seen / objectsPerSeat)));
}
