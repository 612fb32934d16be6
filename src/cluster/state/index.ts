/** A control-plane node's replica of the cluster state. */
export { DecisionJournal } from './decision-journal.ts';
export { diskPressure, voterDisks, watchDiskSpace } from './disk-pressure.ts';
export { Encryption } from './encryption.ts';
export { showParts } from './metrics.ts';
export { StateReplica } from './state-replica.ts';
