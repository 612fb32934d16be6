/** What the conversion gets from outside. */
import type { Place } from './place.ts';

/** The most bytes that are read of a file: a ConfigMap or Secret takes 1 MiB. */
export const fileBytesMax = 1 << 20;

export interface FoundFile {
  kind: 'folder' | 'file' | 'other';
  /** The content of readable files up to `fileBytesMax`. */
  bytes?: Buffer;
  /** The permission bits and the owner of a file. Left out: 0644 and root. */
  mode?: number;
  uid?: number;
  gid?: number;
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
  /** The project cannot be deployed like this. */
  isError?: boolean;
}

export type Tell = (note: Note) => void;
