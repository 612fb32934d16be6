/** Reads a directory of a repository: its kustomization, or else all manifests below it. */
import { decodeText } from '../bodies/text-encoding.ts';
import { ManifestMistake } from '../errors.ts';
import type { Files } from './files.ts';
import { kustomizationIn, kustomized } from './kustomize/build.ts';
import { isManifestFile, type Manifest, manifestsIn } from './reading.ts';

/** A file that an accident may have left. `renamed`: it looks like a manifest, but its name is ignored. */
export interface Suspect {
  file: string;
  doubt: 'emptied-file' | 'renamed' | 'truncated';
}

/** The manifests of a source, and everything that may hide further ones. */
export interface Contents {
  manifests: Manifest[];
  /** Entries that may hold manifests and were not read, each with its reason. */
  unread: string[];
  suspects: Suspect[];
  /** The manifests of files with a `NAME.skip` beside them. They are not applied. */
  skipped: Manifest[];
  /** Whether a skipped file cannot be parsed, so that its objects are unknown. */
  hasUnknownSkipped: boolean;
}

const noContents = (): Contents => ({ manifests: [], unread: [], suspects: [], skipped: [], hasUnknownSkipped: false });

/** The contents of a source that is a single file. Throws ManifestMistake. */
export const contentsOf = (content: Uint8Array, file: string): Contents => ({
  ...noContents(),
  manifests: manifestsIn(content, file),
  suspects: damageIn(content, file),
});

/** Throws ManifestMistake. Names that begin with a dot are ignored. */
export function contentsBelow(files: Files, folder: string): Contents {
  const contents = noContents();
  const read = (path: string) => {
    const content = files.read(path);
    if (content && isManifestFile(path)) contents.suspects.push(...damageIn(content, path));
    return content;
  };
  const walk = (directory: string): Manifest[] => {
    const names = files.list(directory);
    if (!names) throw new ManifestMistake({ file: directory || 'the root directory' }, 'no such directory');
    if (kustomizationIn(files, directory) !== undefined) return kustomized({ ...files, read }, directory);
    return names.toSorted().flatMap((name) => {
      const path = directory === '' ? name : `${directory}/${name}`;
      const isHidden = name.startsWith('.');
      if ((isHidden || !isManifestFile(name)) && looksLikeManifest(files.read(path)))
        contents.suspects.push({ file: path, doubt: 'renamed' });
      if (isHidden) return [];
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

function damageIn(content: Uint8Array, file: string): Suspect[] {
  const { text } = decodeText(content);
  // The test for a name spares most files a second parse.
  if (!/^[ \t]*"?name"?:/m.test(text) && hasNoObjects(content, file)) return [{ file, doubt: 'emptied-file' }];
  // YAML that is cut off within a line is often still valid. JSON is not.
  return text.endsWith('\n') || file.endsWith('.json') ? [] : [{ file, doubt: 'truncated' }];
}

function hasNoObjects(content: Uint8Array, file: string): boolean {
  try {
    return manifestsIn(content, file).length === 0;
  } catch (error) {
    // A kustomization also reads files that are no manifests, such as patches.
    if (error instanceof ManifestMistake) return false;
    throw error;
  }
}

const looksLikeManifest = (content: Uint8Array | undefined) =>
  content !== undefined && /^[ \t{]*"?apiVersion"?:/m.test(decodeText(content).text);
