/** Reports the holders of the devices that a pod waits for, and missing devices. Pure. */
import { devicesOf } from '../../machinery/device-users.ts';
import type { Node } from '../../machinery/types.ts';

/** The rest are similar, and not listed. */
const toldMax = 5;

/** Undefined if no node reports the resource. */
export function deviceWords(resource: string, machines: readonly Node[]): string | undefined {
  const told = machines.flatMap((machine) =>
    devicesOf(machine)
      .filter((state) => state.resource === resource)
      .map(({ device, pod }) => `${device} on ${machine.metadata.name} ${pod ? `is used by ${pod}` : 'is missing or unhealthy'}`),
  );
  const left = told.length - toldMax;
  if (told.length === 0) return undefined;
  return `${resource}: ${told.slice(0, toldMax).join(', ')}${left > 0 ? `, and ${left} more` : ''}`;
}
