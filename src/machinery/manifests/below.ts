/** Reads a directory of a repository: its kustomization, or else all manifests below it. */
import { ManifestMistake } from '../errors.ts';
import type { Files } from './files.ts';
import { kustomizationIn, kustomized } from './kustomize/build.ts';
import { isManifestFile, type Manifest, manifestsIn } from './reading.ts';

/** The manifests of a source, and everything that may hide further ones. */
export interface Contents {
  manifests: Manifest[];
  /** Entries that may hold manifests and were not read, each with its reason. */
  unread: string[];
  /** Manifest files with nothing but comments and separators. */
  emptyFiles: string[];
  /** The manifests of files with a `NAME.skip` beside them. They are not applied. */
  skipped: Manifest[];
  /** Whether a skipped file cannot be parsed, so that its objects are unknown. */
  hasUnknownSkipped: boolean;
}

export const contentsOf = (manifests: Manifest[]): Contents => ({
  manifests,
  unread: [],
  emptyFiles: [],
  skipped: [],
  hasUnknownSkipped: false,
});

/** Throws ManifestMistake. Names that begin with a dot are ignored. */
export function contentsBelow(files: Files, folder: string): Contents {
  const contents = contentsOf([]);
  const read = (path: string) => {
    const content = files.read(path);
    if (content && isManifestFile(path) && isBlank(content)) contents.emptyFiles.push(path);
    return content;
  };
  const walk = (directory: string): Manifest[] => {
    const names = files.list(directory);
    if (!names) throw new ManifestMistake({ file: directory || 'the top folder' }, 'there is no such folder');
    if (kustomizationIn(files, directory) !== undefined) return kustomized({ ...files, read }, directory);
    return names.toSorted().flatMap((name) => {
      const path = directory === '' ? name : `${directory}/${name}`;
      if (name.startsWith('.')) return [];
      if (files.list(path)) return walk(path);
      if (names.includes(`${name}.skip`)) {
        if (isManifestFile(name)) addSkipped(contents, files.read(path), path);
        return [];
      }
      const gap = files.gap?.(path);
      if (gap && (gap.mayBeDirectory || isManifestFile(name))) contents.unread.push(`${path} ${gap.why}`);
      const content = isManifestFile(name) ? read(path) : undefined;
      return content ? manifestsIn(content, path) : [];
    });
  };
  contents.manifests = walk(folder);
  return contents;
}

function addSkipped(contents: Contents, content: Uint8Array | undefined, path: string): void {
  try {
    if (content) contents.skipped = contents.skipped.concat(manifestsIn(content, path));
    else contents.hasUnknownSkipped = true;
  } catch (error) {
    if (!(error instanceof ManifestMistake)) throw error;
    contents.hasUnknownSkipped = true;
  }
}

const isBlank = (content: Uint8Array) => !/^(?!---\s*$)[ \t]*[^\s#]/m.test(new TextDecoder().decode(content));
