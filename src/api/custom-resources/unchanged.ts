/** Tells which parts of an object an update leaves unchanged. */

export type IsUnchanged = (value: unknown, previous: unknown) => boolean;

/** Like `identicalJson`, for a walk that compares at every level. It remembers the changed parts, so that the walk stays linear. */
export function unchangedDetector(): IsUnchanged {
  const changed = new Map<object, unknown>();

  function isUnchanged(value: unknown, previous: unknown): boolean {
    if (value === previous) return true;
    if (typeof value !== 'object' || typeof previous !== 'object' || value === null || previous === null) return false;
    if (changed.get(value) === previous) return false;
    const isSame = haveSameParts(value, previous);
    if (!isSame) changed.set(value, previous);
    return isSame;
  }

  function haveSameParts(value: object, previous: object): boolean {
    if (Array.isArray(value) || Array.isArray(previous)) {
      if (!Array.isArray(value) || !Array.isArray(previous) || value.length !== previous.length) return false;
      return value.every((item, index) => isUnchanged(item, previous[index]));
    }
    const [now, before] = [value as Record<string, unknown>, previous as Record<string, unknown>];
    for (const name in before) if (!Object.hasOwn(now, name) || !isUnchanged(now[name], before[name])) return false;
    for (const name in now) if (now[name] !== undefined && !Object.hasOwn(before, name)) return false;
    return true;
  }

  return isUnchanged;
}
