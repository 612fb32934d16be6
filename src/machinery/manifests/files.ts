/** Files with manifests, wherever they are: on a disk or in a commit. Paths are relative to the root and have no `.` or `..`. */
export interface Files {
  /** Undefined: there is no such file. */
  read(path: string): Uint8Array | undefined;
  /** The names in a folder; that of the root is empty. Undefined: there is no such folder. */
  list(folder: string): readonly string[] | undefined;
  /** Why an entry that `list` names cannot be read. */
  gap?(path: string): Gap | undefined;
}

export interface Gap {
  /** The reason goes on from the path: `is a symlink`. */
  why: string;
  mayBeDirectory: boolean;
}

/** `path` as seen from `folder`. Undefined when it leads out of the root. */
export function pathFrom(folder: string, path: string): string | undefined {
  const parts = folder.split('/').filter(Boolean);
  for (const part of path.split('/')) {
    if (part === '' || part === '.') continue;
    if (part !== '..') parts.push(part);
    else if (parts.pop() === undefined) return undefined;
  }
  return parts.join('/');
}
