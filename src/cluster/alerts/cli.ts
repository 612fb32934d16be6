/** What the CLI may import from here. */
export { quorumAlertId, withQuorumLoss } from './quorum-alert.ts';
