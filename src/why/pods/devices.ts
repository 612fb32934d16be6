/** Reports the holders of the devices that a pod waits for, and missing devices. Pure. */
import { devicesOf } from '../../machinery/device-users.ts';
import type { Node } from '../../machinery/types.ts';

/** The rest are similar, and not listed. */
const listedMax = 5;

/** Undefined if no node reports the resource. */
export function deviceText(resource: string, nodes: readonly Node[]): string | undefined {
  const lines = nodes.flatMap((node) =>
    devicesOf(node)
      .filter((state) => state.resource === resource)
      .map(({ device, pod }) => `${device} on ${node.metadata.name} ${pod ? `is used by ${pod}` : 'is missing or unhealthy'}`),
  );
  const left = lines.length - listedMax;
  if (lines.length === 0) return undefined;
  return `${resource}: ${lines.slice(0, listedMax).join(', ')}${left > 0 ? `, and ${left} more` : ''}`;
}
