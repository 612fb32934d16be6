/** Who has the devices for which a pod waits, and which are missing. Pure. */
import { devicesOf } from '../../machinery/device-users.ts';
import type { Node } from '../../machinery/types.ts';

/** Only the first are told, since the others are of the same kind. */
const toldMax = 5;

/** Undefined when no machine says anything of the resource. */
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
