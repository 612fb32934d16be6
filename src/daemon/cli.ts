/** What the CLI may import from here. It loads with the command, so keep it light. */
export { daemonTree } from './linux/process-tree.ts';

export const loadHostCleanup = () => import('./linux/host-cleanup.ts');
