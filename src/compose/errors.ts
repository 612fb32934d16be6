import { KontikiError } from '../lib/errors.ts';

/** An invalid Compose file, or a missing file that it references. */
export class ComposeError extends KontikiError<'BadComposeFile'> {
  constructor({ file, line }: { file: string; line?: number }, message: string) {
    super('BadComposeFile', `${file}:${line === undefined ? '' : `${line}:`} ${message}`, { file, line });
  }
}
