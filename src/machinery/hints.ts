/** How people are told what they can do, by `kontiki why`, Events and the web page. Runs in browsers, too. */

const toldMax = 8;

/** Each way begins with a verb, such as `free 4 GiB of memory on a machine`. Empty when there is none. */
export function fixText(ways: readonly string[]): string {
  const left = ways.length - toldMax;
  const told = left > 0 ? [...ways.slice(0, toldMax), `one of ${left} other options`] : ways;
  return told.length > 0 ? `To fix it: ${told.join(', or ')}.` : '';
}
