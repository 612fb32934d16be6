export { BorrowedLog, type LoanResult, type LogLoan } from './borrowed-log.ts';
export { ConsensusError, type ConsensusErrorCode } from './errors.ts';
export type { LogBatch, LogStorage, StoredLog } from './log-batch.ts';
export { FileLogStorage } from './log-storage.ts';
export { ConsensusNode } from './node.ts';
export type { ConsensusNodeOptions } from './node-options.ts';
export { type OfflineLog, readOfflineLog, readTerm, writeFreshLog } from './offline-log.ts';
export { quorumValue } from './quorum.ts';
export type * from './types.ts';
