/** What the CLI may import from here. It loads with the command, so keep it light. */
export { ensureRootOwns, installFile, installProgram } from './linux/installed-file.ts';
export { besideProgram, replacedCode } from './linux/own-program.ts';
