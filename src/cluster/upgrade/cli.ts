/** What the CLI may import from here. It loads with the command, so keep it light. */

export { isTooOld, tooOldText, upgradeFix } from '../../transport/oldest-release.ts';
export { headBytes, headOf, unpackedBytesOf } from './linux/binary-store.ts';
export { ensureRootOwns, installFile, installProgram } from './linux/installed-file.ts';
export { besideProgram, replacedCode } from './linux/own-program.ts';
export { refuseTooOld } from './oldest-version.ts';
