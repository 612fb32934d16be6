/**
 * Limits the nesting depth of JSON. Most code for objects is recursive, so text that consists only of brackets would exhaust the stack.
 * Ordinary objects stay far below the limit.
 */
import { badRequest } from '../values/status.ts';

/** Deeper JSON and YAML gets 400. */
export const jsonDepthMax = 500;
export const tooDeepText = `exceeded max depth of ${jsonDepthMax}`;

/** Throws StatusError 400 when `value` is nested more than `jsonDepthMax` deep. */
export function checkDepth(value: unknown): void {
  if (isDeep(value)) throw badRequest(tooDeepText);
}

/** True when `value` is nested deeper than `jsonDepthMax`. Recurses no further than that. */
export function isDeep(value: unknown, depth = 0): boolean {
  if (typeof value !== 'object' || value === null) return false;
  if (depth > jsonDepthMax) return true;
  if (Array.isArray(value)) {
    for (let index = 0; index < value.length; index++) if (isDeep(value[index], depth + 1)) return true;
    return false;
  }
  for (const name in value) if (isDeep((value as Record<string, unknown>)[name], depth + 1)) return true;
  return false;
}
