/** Access to manifest files on a disk or in a commit. Paths are relative to the root and have no `.` or `..`. */
export interface Files {
  /** Whether there is such a file, even if it cannot be read. */
  has(path: string): boolean;
  /** Undefined if the file does not exist. */
  read(path: string): Uint8Array | undefined;
  /** The names in a directory; the root's path is empty. Undefined if it does not exist. */
  list(dir: string): ReadonlySet<string> | undefined;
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
export function* filesBelow(files: Pick<Files, 'list' | 'has'>, root: string): Generator<string, void> {
  // The next one is last.
  const pending = [root];
  for (let path = pending.pop(); path !== undefined; path = pending.pop()) {
    const names = files.list(path);
    if (!names && files.has(path)) yield path;
    for (const name of [...(names ?? [])].sort().reverse()) pending.push(path === '' ? name : `${path}/${name}`);
  }
}

export function filesOf(contents: ReadonlyMap<string, Uint8Array>, gaps: ReadonlyMap<string, Gap> = new Map()): Files {
  const dirs = new Map<string, Set<string>>([['', new Set()]]);
  for (let path of [...contents.keys(), ...gaps.keys()]) {
    for (let isListed = false; !isListed;) {
      const slash = path.lastIndexOf('/');
      const dir = path.slice(0, Math.max(0, slash));
      isListed = dirs.has(dir);
      dirs.set(dir, (dirs.get(dir) ?? new Set()).add(path.slice(slash + 1)));
      path = dir;
    }
  }
  return {
    has: (path) => contents.has(path) || gaps.has(path),
    read: (path) => contents.get(path),
    gap: (path) => gaps.get(path),
    list: (dir) => dirs.get(dir),
  };
}
