/** Internal errors of this module. Errors for callers are StatusErrors (status.ts). */
import { KontikiError } from '../lib/errors.ts';

export type MachineryErrorCode =
  /** The types were not generated. Details: file. */
  'GeneratedFileMissing';

export class MachineryError extends KontikiError<MachineryErrorCode> {
  override name = 'MachineryError';
}

/** An error in a user's manifest. */
export class ManifestError extends KontikiError<'BadManifest'> {
  override name = 'ManifestMistake';
  readonly location: { readonly file: string; readonly line?: number };
  readonly why: string;

  constructor(location: { file: string; line?: number }, why: string) {
    const { file, line } = location;
    super('BadManifest', `${file}${line === undefined ? '' : `:${line}`}: ${why}`, { file, line });
    this.location = location;
    this.why = why;
  }
}

/** Manifests were not read to their end, so they may be valid and hold any object. */
export class ManifestLimitError extends ManifestError {}
