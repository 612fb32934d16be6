/** Formats suggested fixes for `kontiki why`, Events and the dashboard. Also runs in browsers. */

const toldMax = 8;

/** Each fix begins with a verb, such as `free 4 GiB of memory on a node`. Empty when there is none. */
export function fixText(ways: readonly string[]): string {
  const left = ways.length - toldMax;
  const told = left > 0 ? [...ways.slice(0, toldMax), `one of ${left} other options`] : ways;
  return told.length > 0 ? `To fix it: ${told.join(', or ')}.` : '';
}
