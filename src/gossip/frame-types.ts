/** The first byte of each frame on the transport's `gossip` stream. A receiver ignores types that it does not know. */
export const frameTypes = {
  /** lease.ts */
  leaseRequest: 1,
  leaseGrant: 2,
  /** src/peer/endpoint-sync-barrier.ts */
  syncRequest: 3,
  syncResponse: 4,
  /** heartbeat-router.ts */
  heartbeat: 5,
  /** indirect-liveness.ts */
  livenessReport: 6,
  /** src/peer/images/introduction-frames.ts */
  introduction: 7,
} as const;

export function typedFrame(type: number, body: Uint8Array): Uint8Array {
  return Buffer.concat([Uint8Array.of(type), body]);
}
