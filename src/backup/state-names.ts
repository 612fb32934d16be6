/** The names of cluster state backups. Pure. */
import { readTimedName, timedName } from './timed-name.ts';

const kind = 'snapshot';
export const shortId = (clusterId: string) => clusterId.slice(0, 8);

export const backupName = (savedMs: number, clusterId: string) => timedName(savedMs, shortId(clusterId), kind);

/** Undefined for files that are not backups. `id` is a prefix of the cluster ID. */
export const backupOf = (name: string) => readTimedName(name, kind);

export const isOfCluster = (clusterId: string) => (name: string) => backupOf(name)?.id === shortId(clusterId);
