/** External inputs of the conversion. */
import { printableLine } from '../lib/text/printable.ts';
import { ComposeError } from './errors.ts';

/** A position in a Compose file. */
export interface SourceLocation {
  /** The path shown in messages. */
  file: string;
  line: number;
  /** Base directory for relative paths. */
  dir: string;
}

/** Read limit per file: a ConfigMap or Secret holds at most 1 MiB. */
export const fileBytesMax = 1 << 20;

export interface FoundFile {
  kind: 'folder' | 'file' | 'other';
  /** The content of readable files up to `fileBytesMax`. */
  bytes?: Buffer;
  /** Permission bits and owner. Default: 0644 and root. */
  mode?: number;
  uid?: number;
  gid?: number;
}

export interface Sources {
  find(path: string): FoundFile | undefined;
  /** The caller's environment. */
  environment: Readonly<Record<string, string | undefined>>;
}

/** The content of a file that the project needs. `from` is where the file is named. */
export function requiredFile(sources: Sources, path: string, from: { file: string; line?: number }): Buffer {
  const found = sources.find(path);
  if (found?.bytes) return found.bytes;
  throw new ComposeError(from, `the file ${path} ${found ? 'is not a readable file of at most 1 MiB' : 'does not exist'}`);
}

/** A deviation of the cluster's behavior from the file. */
export interface Note {
  location: SourceLocation;
  /** Such as `services.web.logging`. */
  of: string;
  text: string;
  /** The note does not apply if the namespace has this Secret. */
  neededSecret?: string;
  /** Prevents deployment of the project. */
  isError?: boolean;
}

export type ReportNote = (note: Note) => void;

export const noteText = ({ location: { file, line }, of, text }: Note): string =>
  printableLine(`${file}:${line}: ${of}: ${text}`);
