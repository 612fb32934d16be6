export { GossipError, type GossipErrorCode } from './errors.ts';
export { FailureDetector, type FailureDetectorOptions, usualDeadAfterMs, type VerdictChange } from './failure-detector.ts';
export { decodeHeartbeat, decodeLivenessReport, encodeHeartbeat, encodeLivenessReport } from './heartbeat.ts';
export { MembershipTable } from './membership-table.ts';
export { type Counted, type MeasuredLink, SlowLinks } from './slow-links.ts';
export type * from './types.ts';
