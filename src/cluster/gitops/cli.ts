/** What the CLI may import from here. It loads with the command, so keep it light. */

export { findProgram } from '../../host/linux/processes/find-program.ts';
export { sourceName } from './applied-sources.ts';
export { confirmationTimeoutMs } from './calls.ts';
export { kustomizeCommand } from './linux/find-program.ts';
export { reasonText } from './pruning/reasons.ts';
