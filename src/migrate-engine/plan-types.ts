/** The plan of an import, and what it is made from. Pure. */
import type { RestoreStep } from '../history/client/restore-plan.ts';
import type { PersistentVolume, StorageClass } from '../machinery/kinds/kind-types.ts';
import type { KubeObject, Node, Service } from '../machinery/kinds/types.ts';
import type { Resource } from '../machinery/resources/resources.ts';
import type { VolumeCopy } from './archive.ts';
import type { Omission } from './selection.ts';
import type { SourceVolume } from './source-volumes.ts';

export interface Target {
  resources: readonly Resource[];
  /** By title. */
  objects: ReadonlyMap<string, KubeObject>;
  nodes: readonly Node[];
  /** By node. Missing for a node that does not respond. */
  freeBytes: ReadonlyMap<string, number>;
  /** Those that an earlier attempt has created. */
  volumes: readonly PersistentVolume[];
  classes: readonly StorageClass[];
  /** Those that this import has not created. */
  foreignServices: readonly Service[];
  hasLoadBalancer: boolean;
  pool: readonly string[];
}

export interface PlanOptions {
  except?: string[];
  keepExisting?: boolean;
  node?: string[];
  class?: string[];
  size?: string[];
  keepAddOn?: string[];
  builtInIngress?: string[];
  newAddresses?: boolean;
  allowPending?: boolean;
  timeZone?: string;
}

export interface Remark {
  object: string;
  message: string;
}

/** A class of the target with the built-in provisioner. */
export type ServingClass = Pick<StorageClass, 'metadata' | 'parameters' | 'mountOptions'>;

export interface PlannedVolume {
  source: SourceVolume;
  copy: VolumeCopy;
  storageClass: ServingClass;
  bytes: number;
  /** The disk space that its data takes, at least. */
  usedBytes: number;
  /** From `--node`. */
  chosenNode?: string;
  /** Empty until placement.ts has chosen one. */
  node: string;
}

export interface Plan {
  /** A step has `present` if an earlier attempt has created its object. */
  steps: RestoreStep[];
  volumes: PlannedVolume[];
  addresses: { object: string; addresses: string[] }[];
  /** For the user to run before the import. */
  commands: string[];
  omitted: { object: string; reason: Omission }[];
  warnings: Remark[];
  /** Nothing is written while there are any. */
  problems: Remark[];
}

export const creationsOf = ({ steps }: Plan): RestoreStep[] => steps.filter(({ isAdoption, present }) => !isAdoption && !present);
