/** What the CLI may import from here. */
export { localMembers, readQuorumRecord } from './record.ts';
