export { BorrowedLog, type LoanResult, type LogLoan } from './borrowed-log.ts';
export { ConsensusError } from './errors.ts';
export type { LogBatch, LogStorage, StoredLog } from './log-batch.ts';
export { FileLogStorage } from './log-storage.ts';
export { ConsensusNode } from './node.ts';
export type { ConsensusNodeOptions } from './node-options.ts';
export { type OfflineLog, readOfflineLog, readTerm, writeFreshLog } from './offline-log.ts';
export type * from './types.ts';
