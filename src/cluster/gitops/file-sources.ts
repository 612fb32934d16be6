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

/**
 * The most recently written content wins, on any node. `present`: the control-plane nodes. A file of any other node counts only
 * while none of these has a file of that name.
 */
export function fileSources(files: readonly SavedFile[], present: ReadonlySet<string>): FileSource[] {
  const sources = files.filter(({ isAbsorbed }) => !isAbsorbed);
  const byName = [...Map.groupBy(sources, ({ name }) => name)].sort(([a], [b]) => (a < b ? -1 : 1));
  return byName.map(([name, all]) => {
    const there = all.filter((file) => present.has(file.nodeName) && file.pause !== 'missing');
    const candidates = (there.length > 0 ? there : all).toSorted(
      (a, b) => b.mtimeMs - a.mtimeMs || (a.nodeName < b.nodeName ? -1 : 1),
    );
    const file = candidates[0]!;
    const isSame = ({ hash }: SavedFile) => hash === file.hash;
    const named = (of: readonly SavedFile[]) => of.map(({ nodeName }) => nodeName).sort();
    const pause = candidates.some((one) => one.pause === 'skip') ? 'skip' : file.pause;
    return {
      name,
      file,
      on: named(candidates.filter(isSame)),
      differing: named(candidates.filter((one) => !isSame(one))),
      ...(pause && { pause }),
    };
  });
}

/** The files of removed nodes or missing directories that another node's file of the same name has replaced. They must not return. */
export function superseded(files: readonly SavedFile[], present: ReadonlySet<string>): SavedFile[] {
  const isThere = ({ nodeName, pause }: SavedFile) => present.has(nodeName) && pause !== 'missing';
  const there = new Set(files.filter(isThere).map(({ name }) => name));
  return files.filter((file) => !isThere(file) && there.has(file.name));
}
