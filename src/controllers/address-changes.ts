/** Which changes of machines matter to those who keep the machines' addresses. Pure. */

import type { Change } from '../machinery/client/informer.ts';
import { conditionOf } from '../machinery/conditions.ts';
import { servedPortsAnnotation, takenPortsAnnotation } from '../machinery/network/machine-ports.ts';
import { sameJson } from '../machinery/same-json.ts';
import type { Node } from '../machinery/types.ts';

/**
 * Whether other addresses may lead to services and Ingresses after the change. Machines report often, and there may be thousands, so not
 * each report is worth a look at all of them.
 */
export function changesAddresses({ type, object, previous }: Change<Node>): boolean {
  return type !== 'updated' || !previous || !sameJson(relevant(object), relevant(previous));
}

const relevant = ({ metadata, spec, status }: Node) => [
  metadata.labels,
  metadata.annotations?.[servedPortsAnnotation],
  metadata.annotations?.[takenPortsAnnotation],
  spec?.podCIDR,
  status?.addresses,
  conditionOf({ status }, 'Ready')?.status,
];
