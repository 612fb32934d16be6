/** What the conversion gets from outside. */
import type { Place } from './place.ts';

/** The most bytes that are read of a file: a ConfigMap or Secret takes 1 MiB. */
export const fileBytesMax = 1 << 20;

export interface FoundFile {
  kind: 'folder' | 'file' | 'other';
  /** The content of files up to `fileBytesMax`. */
  bytes?: Buffer;
  isExecutable?: boolean;
}

export interface Sources {
  /** Finds a file by absolute path. Undefined when there is nothing. */
  find(path: string): FoundFile | undefined;
  /** The environment of whoever asks. */
  environment: Readonly<Record<string, string | undefined>>;
}

/** Something that the cluster does otherwise than the file says. */
export interface Note {
  place: Place;
  /** Such as `services.web.logging`. */
  of: string;
  text: string;
}

export type Tell = (note: Note) => void;
