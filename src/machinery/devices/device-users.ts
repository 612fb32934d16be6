/** Which pod has which device of a node. The agent publishes this in two Node annotations, one human-readable and one JSON. Pure. */

import type { Node } from '../kinds/types.ts';
import { jsonIn } from '../objects/annotation-json.ts';

export const devicesAnnotation = 'kontiki.io/devices';
/** The states of devices, as JSON. */
export const deviceStatesAnnotation = 'kontiki.io/device-states';

export interface DeviceState {
  resource: string;
  /** The path, or the device plugin's id for it. */
  device: string;
  /** NAMESPACE/NAME of the pod that has it; undefined: the device is missing or unhealthy. */
  pod?: string;
}

/** More lines are hard to read in `kubectl describe`, and add little. */
const linesMax = 40;

/** Undefined where there are none. */
export function deviceAnnotations(states: readonly DeviceState[]): Record<string, string | undefined> {
  const isEmpty = states.length === 0;
  return {
    [devicesAnnotation]: isEmpty ? undefined : devicesText(states),
    [deviceStatesAnnotation]: isEmpty ? undefined : JSON.stringify(states.slice(0, linesMax)),
  };
}

/** One line per device, for `kubectl describe node`. */
function devicesText(states: readonly DeviceState[]): string {
  const lines = states.map(({ resource, device, pod }) => `${resource}: ${pod ? `${pod} has` : 'missing'} ${device}`);
  const left = lines.length - linesMax;
  if (left > 0) lines.splice(linesMax, left, `and ${left} more`);
  return lines.join('\n');
}

export function devicesOf(node: Node): DeviceState[] {
  const states = jsonIn(node, deviceStatesAnnotation);
  return Array.isArray(states) ? (states as DeviceState[]) : [];
}
