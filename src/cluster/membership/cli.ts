/** What the CLI may import from here. It loads with the command, so keep it light. */
export { checkFamilies } from './join/bootstrap-check.ts';
export { checkStart } from './linux/start-checks.ts';
export { readGivenToken } from './linux/token-file.ts';
export { readMembershipFile } from './membership-file.ts';
export type { Joining } from './node.ts';

export const loadReset = () => import('./linux/reset.ts');
export const loadReachable = () => import('./reachable.ts');
