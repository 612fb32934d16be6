/** External inputs of the conversion. */
import type { SourceLocation } from './source-location.ts';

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

/** A deviation of the cluster's behavior from the file. */
export interface Note {
  location: SourceLocation;
  /** Such as `services.web.logging`. */
  of: string;
  text: string;
  /** Prevents deployment of the project. */
  isError?: boolean;
}

export type ReportNote = (note: Note) => void;
