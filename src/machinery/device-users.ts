/** Who has which device of a machine, as its agent tells it in annotations of its Node: once for people, once for programs. Pure. */
import { jsonIn } from './annotation-json.ts';
import type { Node } from './types.ts';

export const devicesAnnotation = 'kontiki.io/devices';
/** The states of devices, as JSON. Agents of earlier releases do not write it. */
export const deviceStatesAnnotation = 'kontiki.io/device-states';

export interface DeviceState {
  resource: string;
  /** The path, or what the device plugin calls it. */
  device: string;
  /** NAMESPACE/NAME of the pod that has it; undefined: it is missing or out of order. */
  pod?: string;
}

/** `kubectl describe` shows more than this badly, and the others are the same kind of thing. */
const linesMax = 40;

/** Undefined where there are none. */
export function deviceAnnotations(states: readonly DeviceState[]): Record<string, string | undefined> {
  const isEmpty = states.length === 0;
  return {
    [devicesAnnotation]: isEmpty ? undefined : devicesText(states),
    [deviceStatesAnnotation]: isEmpty ? undefined : JSON.stringify(states.slice(0, linesMax)),
  };
}

/** A line for each device, which `kubectl describe node` shows one below the other. */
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
