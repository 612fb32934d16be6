export { CliError, type CliErrorCode, commandFailed, usageError } from '../../machinery/commands/errors.ts';
