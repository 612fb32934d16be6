/** The annotations by which others ask the volume-copies controller to move replicas. Pure. */
import type { PersistentVolume } from '../kind-types.ts';
import type { KubeObject, Pod } from '../types.ts';

/** On a PersistentVolume: the nodes whose replicas move away, separated by commas. The controller removes those that are done or uncordoned. */
export const evacuateFrom = 'kontiki.io/evacuate-from';
/** On a PersistentVolume: why its evacuation cannot continue. The controller writes it. */
export const evacuationBlocked = 'kontiki.io/evacuation-blocked';
/** On a pending pod: the nodes where it would fit if its volumes had replicas there, best first. The scheduler writes it. */
export const fitsOn = 'kontiki.io/fits-on';

const namesIn = ({ metadata }: KubeObject, annotation: string): string[] =>
  metadata.annotations?.[annotation]?.split(',').filter((name) => name !== '') ?? [];

export const evacuatedNodesOf = (volume: PersistentVolume): string[] => namesIn(volume, evacuateFrom);
export const fittingNodesOf = (pod: Pod): string[] => namesIn(pod, fitsOn);
