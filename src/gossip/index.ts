export { FailureDetector } from './failure-detector.ts';
export { frameTypes } from './frame-types.ts';
export { GossipLoop, type GossipLoopOptions, type OwnState } from './gossip-loop.ts';
export { decodeHeartbeat, encodeHeartbeat } from './heartbeat.ts';
export { FencingLease } from './lease.ts';
export { type Counted, type MeasuredLink, SlowLinks } from './slow-links.ts';
export type * from './types.ts';
