/** Finds the PVCs and other data of a release that another HelmChart wants. Pure. */

import { type HelmChart, targetNamespaceOf } from '../../../machinery/helm/helm-charts.ts';
import type { Outline } from '../../../machinery/helm/release-outlines.ts';
import type { KubeObject } from '../../../machinery/kinds/types.ts';
import { deletesClaims, holdsData, isClaimOf, typeOf } from '../protection.ts';

export interface Wants {
  chart: HelmChart;
  objects: readonly Outline[];
  /** False if the chart cannot be rendered. It may then want anything in its target namespace. */
  isComplete: boolean;
}

export const takesData = (object: KubeObject): boolean => holdsData(object) || deletesClaims(object, 'whenDeleted');

const namespaceOf = ({ metadata }: KubeObject, chart: HelmChart) => metadata.namespace || targetNamespaceOf(chart);

/** Whether an object in the chart's manifest describes `live`. */
export const describes = (chart: HelmChart, object: KubeObject, live: KubeObject): boolean =>
  typeOf(object) === typeOf(live) &&
  object.metadata.name === live.metadata.name &&
  (!live.metadata.namespace || live.metadata.namespace === namespaceOf(object, chart));

export const declares = ({ chart, objects }: Wants, live: KubeObject): boolean =>
  objects.some((one) => describes(chart, one, live));

export function needs(wants: Wants, live: KubeObject): boolean {
  const { chart, objects, isComplete } = wants;
  const { namespace, name } = live.metadata;
  if (declares(wants, live) || (!isComplete && namespace === targetNamespaceOf(chart))) return true;

  const mounted = objects.filter((one) => namespaceOf(one, chart) === namespace).flatMap(({ uses }) => uses.claimName);
  switch (typeOf(live)) {
    case 'Namespace':
      return name === targetNamespaceOf(chart) || [chart, ...objects].some(({ metadata }) => metadata.namespace === name);
    case 'PersistentVolume':
      return objects.some(({ uses }) => uses.volumeName.includes(name));
    case 'PersistentVolumeClaim': {
      const placed = objects.map((one) => ({ ...one, metadata: { ...one.metadata, namespace: namespaceOf(one, chart) } }));
      return mounted.includes(name) || placed.some((set) => isClaimOf(live, set));
    }
    default:
      return mounted.some((claim) => isClaimOf({ ...live, metadata: { namespace, name: claim } }, live));
  }
}
