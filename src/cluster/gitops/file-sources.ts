/** Selects the effective manifest files among those of all nodes. Pure. */
import type { Pause } from '../../rpc/messages/gitops.ts';
import type { SavedFile } from './saved-files.ts';

export interface FileSource {
  name: string;
  file: SavedFile;
  /** The nodes that have this content. */
  on: string[];
  /** The nodes whose file of this name has other content, which is ignored. */
  differing: string[];
  /** Nothing is applied or removed meanwhile. */
  pause?: Pause;
}

const isThere = ({ nodeName, pause }: SavedFile, present: ReadonlySet<string>) => present.has(nodeName) && pause !== 'missing';
const newestFirst = (a: SavedFile, b: SavedFile) => b.mtimeMs - a.mtimeMs || (a.nodeName < b.nodeName ? -1 : 1);

/**
 * The most recently written content wins, on any node. `present`: the control-plane nodes. A file of any other node counts only
 * while none of these has a file of that name.
 */
export function fileSources(files: readonly SavedFile[], present: ReadonlySet<string>): FileSource[] {
  const sources = files.filter(({ isAbsorbed }) => !isAbsorbed);
  const byName = [...Map.groupBy(sources, ({ name }) => name)].sort(([a], [b]) => (a < b ? -1 : 1));
  return byName.map(([name, all]) => {
    const there = all.filter((file) => isThere(file, present));
    const candidates = (there.length > 0 ? there : all).toSorted(newestFirst);
    const file = candidates[0]!;
    const nodesWhere = (test: (one: SavedFile) => boolean) =>
      candidates.flatMap((one) => (test(one) ? [one.nodeName] : [])).sort();
    const on = nodesWhere(({ hash }) => hash === file.hash);
    const differing = nodesWhere(({ hash }) => hash !== file.hash);
    return { name, file, on, differing, pause: candidates.some((one) => one.pause === 'skip') ? 'skip' : file.pause };
  });
}

/** The files of removed nodes or missing directories that another node's file of the same name has replaced. They must not return. */
export function superseded(files: readonly SavedFile[], present: ReadonlySet<string>): SavedFile[] {
  const there = new Set(files.filter((file) => isThere(file, present)).map(({ name }) => name));
  return files.filter((file) => !isThere(file, present) && there.has(file.name));
}
