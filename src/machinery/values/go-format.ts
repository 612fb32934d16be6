/** Formats values as Kubernetes does in its messages. */
import type { LabelSelector } from '../kinds/types.ts';

/** Decoded JSON: `map[a:1 b:[x y]]`, keys sorted. */
export function goShape(value: unknown): string {
  // Joining at each level would copy the text once for each level.
  const parts: string[] = [];
  addShape(value, parts);
  return parts.join('');
}

function addShape(value: unknown, parts: string[]): void {
  if (typeof value !== 'object' || value === null) {
    parts.push(String(value ?? '<nil>'));
    return;
  }

  const isList = Array.isArray(value);
  const members = isList ? value.entries() : Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
  parts.push(isList ? '[' : 'map[');
  let separator = '';
  for (const [key, member] of members) {
    parts.push(isList ? separator : `${separator}${key}:`);
    addShape(member, parts);
    separator = ' ';
  }
  parts.push(']');
}

/** A label selector as events show it; `nil` when there is none. */
export function goSelector(selector: LabelSelector | undefined): string {
  if (!selector) return 'nil';
  const labels = Object.entries(selector.matchLabels ?? {}).sort(([a], [b]) => (a < b ? -1 : 1));
  const matchLabels = labels.map(([key, value]) => `${key}: ${value},`).join('');
  const requirements = (selector.matchExpressions ?? []).map(
    ({ key, operator, values = [] }) =>
      `LabelSelectorRequirement{Key:${key},Operator:${operator},Values:[${values.join(' ')}],},`,
  );
  const expressions = `[]LabelSelectorRequirement{${requirements.join('')}}`;
  return `&LabelSelector{MatchLabels:map[string]string{${matchLabels}},MatchExpressions:${expressions},}`;
}

/** Reads a boolean as Go's strconv.ParseBool does. Undefined for any other text. */
export function parseGoBool(text: string): boolean | undefined {
  if (['1', 't', 'T', 'true', 'TRUE', 'True'].includes(text)) return true;
  return ['0', 'f', 'F', 'false', 'FALSE', 'False'].includes(text) ? false : undefined;
}
