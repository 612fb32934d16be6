/** Access to manifest files on a disk or in a commit. Paths are relative to the root and have no `.` or `..`. */
export interface Files {
  /** Undefined if the file does not exist. */
  read(path: string): Uint8Array | undefined;
  /** The names in a directory; the root's path is empty. Undefined if it does not exist. */
  list(dir: string): readonly string[] | undefined;
  /** Why an entry that `list` names cannot be read. */
  gap(path: string): Gap | undefined;
}

export interface Gap {
  /** Continues a sentence that starts with the path: `is a symlink`. */
  why: string;
  mayBeDirectory: boolean;
}

/** Resolves `path` relative to `dir`. Undefined when it escapes the root. */
export function pathFrom(dir: string, path: string): string | undefined {
  const parts = dir.split('/').filter(Boolean);
  for (const part of path.split('/')) {
    if (part === '' || part === '.') continue;
    if (part !== '..') parts.push(part);
    else if (parts.pop() === undefined) return undefined;
  }
  return parts.join('/');
}

/** The paths of all files in a directory and its subdirectories, or that of a single file. */
export function filesBelow(files: Files, path: string): string[] {
  const names = files.list(path);
  if (names) return names.toSorted().flatMap((name) => filesBelow(files, path === '' ? name : `${path}/${name}`));
  return files.read(path) || files.gap(path) ? [path] : [];
}

export function filesOf(contents: ReadonlyMap<string, Uint8Array>, gaps: ReadonlyMap<string, Gap> = new Map()): Files {
  const dirs = new Map<string, Set<string>>([['', new Set()]]);
  for (const path of [...contents.keys(), ...gaps.keys()]) {
    const parts = path.split('/');
    for (const [depth, name] of parts.entries()) {
      const dir = parts.slice(0, depth).join('/');
      dirs.set(dir, (dirs.get(dir) ?? new Set()).add(name));
    }
  }
  return {
    read: (path) => contents.get(path),
    gap: (path) => gaps.get(path),
    list: (dir) => dirs.get(dir) && [...dirs.get(dir)!],
  };
}
