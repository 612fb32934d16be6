/** How many seats a request takes: long lists take more of the daemon's time than all else. Pure. */

const objectsPerSeat = 100;
const seatsMax = 100;

export interface ListSize {
  /** The objects below its prefix. */
  stored: number;
  /** The most that the caller wants; undefined: all. */
  limit: number | undefined;
  /** The list has a selector, so objects are looked at until enough match. */
  selects: boolean;
}

export function widthOfList({ stored, limit, selects }: ListSize): number {
  const seen = selects || !limit ? stored : Math.min(limit, stored);
  return Math.min(seatsMax, Math.max(1, Math.ceil(seen / objectsPerSeat)));
}
