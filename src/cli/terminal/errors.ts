export { CliError, commandFailed, usageError } from '../../machinery/commands/errors.ts';
