/** What the CLI may import from here. It loads with the command, so keep it light. */
export { readIdentity, removedMessage } from './identity.ts';
export { lockOpen, requireUnlocked, runningDaemon } from './linux/lock.ts';
