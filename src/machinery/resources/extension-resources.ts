/** What a namespace may hold in extension API servers. Pure. */
import type { Resource } from './resources.ts';

export interface DeletableResources {
  /** The namespaced resources whose objects can be listed and deleted, each in one version. */
  resources: Resource[];
  /** The APIServices whose resources are unknown. */
  unavailable: string[];
}

/** The metrics APIs only compute values, so a broken adapter need not block the deletion of namespaces. */
export const mayStoreObjects = (group: string): boolean => !/(?:^|\.)metrics\.k8s\.io$/.test(group);
