/** What the CLI may import from here. It loads with the command, so keep it light. */
export { loadAhead } from './linux/loading-thread.ts';
