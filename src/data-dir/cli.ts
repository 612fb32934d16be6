/** What the CLI may import from here. It loads with the command, so keep it light. */
export { readIdentity, removedMessage } from './identity.ts';
export { demandUnlocked, lockOpen, runningDaemon } from './linux/lock.ts';
