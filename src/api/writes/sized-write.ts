/** A write as the state's budget and the size quota see it. */
import { nodesGroup } from '../../machinery/access/credentials.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import type { StoreRecord } from '../../store/types.ts';
import type { NamedTarget } from '../requests/types.ts';
import { systemUser } from '../requests/user.ts';

export interface SizedWrite {
  target: NamedTarget;
  object: KubeObject;
  bytes: number;
  /** Undefined for a creation. */
  previous: StoreRecord | undefined;
  /** What it adds to the state's counted size. Negative if the object shrinks. */
  growthBytes: number;
}

/** `GROUP/PLURAL` of the stored kind. */
export const resourceOf = ({ target: { resolved } }: SizedWrite): string => `${resolved.kind.group}/${resolved.kind.plural}`;

/** Those of events.k8s.io are stored as core Events. */
export const isEvent = (write: SizedWrite): boolean => resourceOf(write) === '/events';

/** By a node or a built-in controller. */
export const isByCluster = ({ target: { user } }: SizedWrite): boolean =>
  user.name === systemUser.name || user.groups.includes(nodesGroup);
