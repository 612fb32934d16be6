/** Who belongs to the cluster, and who votes. */
export { joinOffer, membershipCallsPart } from './calls.ts';
export { hostOverlaps, isWithin } from './cidrs.ts';
export { HealthTable } from './health-table.ts';
export { requestClusterKey } from './join/cluster-key.ts';
export { isExpired } from './join/tokens.ts';
export { decommission } from './leave/decommission.ts';
export { announcePart, joinPart, openClusterPart, votersPart } from './part.ts';
export { plannedRestartOf } from './planned-restart.ts';
export { noteDamage } from './replace/log-damage.ts';
export { feedPart, removalPart, workerPeerPart } from './worker-part.ts';
export { keepOwnCertificate } from './workers/own-certificate.ts';
