/**
 * The steps that a call takes (lib/step-limit.ts). Kubernetes' cost units miss much of this work. Functions that descend into values
 * or match patterns count those steps themselves.
 */
import { CelUrl } from '../library/network.ts';
import { CelList, CelOpaque, type CelValue } from '../values.ts';

export type CallSteps = (args: readonly CelValue[]) => number;

const names = (text: string) => new Set(text.split(' '));

/** These do not read their arguments whole, or count what they read. */
const shallow = names(
  '_==_ _!=_ _<_ _<=_ _>_ _>=_ _[_] _[?_] @in size dyn type first last slice startsWith endsWith or orValue optional.of optional.ofNonZeroValue',
);
/** These may make a string for each character. */
const copying = names('split replace strings.quote lowerAscii upperAscii getEscapedPath getQuery');
/** These may compare the second string at each position of the first. */
const searching = names('contains indexOf lastIndexOf split replace');
/** These parse or print their argument. */
const converting = names(
  'ip cidr isIP isCIDR ip.isCanonical containsIP containsCIDR masked url isURL getQuery semver isSemver quantity isQuantity timestamp duration validate serviceAccount',
);

const callSteps = 5;
const conversionSteps = 300;
/** Each call with a time zone loads that zone's rules. */
const timeZoneSteps = 20_000;

function stepsToRead(value: CelValue): number {
  if (typeof value === 'string' || value instanceof Uint8Array) return value.length;
  if (value instanceof CelList) return value.size;
  if (value instanceof CelUrl) return value.form.length * 4;
  return value instanceof CelOpaque ? 50 : 0;
}

function fixedSteps(name: string, id: string): number {
  if (id.endsWith('_with_tz')) return timeZoneSteps;
  return converting.has(name) || id.startsWith('timestamp_to_') ? conversionSteps : callSteps;
}

export function stepsOf(name: string, id: string): CallSteps {
  if (shallow.has(name)) return () => callSteps;

  const fixed = fixedSteps(name, id);
  const factor = copying.has(name) ? 4 : 1;
  const searches = searching.has(name);
  return (args) => {
    let steps = fixed;
    for (const arg of args) steps += factor * stepsToRead(arg);
    const [text, part] = args;
    return searches && typeof text === 'string' && typeof part === 'string' ? steps + (text.length * part.length) / 16 : steps;
  };
}
