/** Makes each kustomization in a node's manifests directory one source, together with the files that it uses. */
import { basename, join } from 'node:path';
import { tryParse } from '../../lib/collections/json.ts';
import { KontikiError } from '../../lib/errors.ts';
import type { DirectoryFs, DirectoryScan, FoundFile } from './directory.ts';
import type { Files } from './manifests/files.ts';
import { inputsOf, kustomizationNames } from './manifests/kustomization.ts';

/** Of the files of all kustomizations together. With more, the directory counts as unreadable. */
const inputBytesMax = 256 << 20;

export const isKustomization = (name: string): boolean => kustomizationNames.includes(basename(name));
export const directoryOf = (name: string): string => name.slice(0, Math.max(0, name.lastIndexOf('/')));
const isIn = (name: string, other: string) => directoryOf(other) === '' || name.startsWith(`${directoryOf(other)}/`);

/** Whether a kustomization is gone while the manifests next to it remain, as after a typo in its name. */
export const hasLeftFiles = (name: string, { files }: DirectoryScan): boolean =>
  isKustomization(name) && files.keys().some((other) => isIn(other, name));

/** Returns the inputs of each kustomization that is built by itself: it is neither below another one nor the base of one. */
export async function findKustomizations(fs: DirectoryFs, root: string, dirScan: DirectoryScan, bytesMax: number) {
  const foundAt = (path: string) => dirScan.files.get(path) ?? dirScan.ignored.get(path);
  const contents = new Map<string, Buffer>();
  const unread = new Set<string>();
  const files: Files = {
    list: (path) => dirScan.dirs.get(path)?.entries.values().toArray(),
    read(path) {
      const found = foundAt(path);
      if (found?.stamp && found.bytes <= bytesMax && !contents.has(path)) unread.add(path);
      return contents.get(path);
    },
    gap: (path) => foundAt(path) && { why: 'is not read', mayBeDirectory: false },
  };

  // The search is synchronous, so it is repeated until it has had all the files that it asks for.
  for (;;) {
    const inputs = inputsByKustomization(files, dirScan);
    if (unread.size === 0) return inputs;

    const bytes = [...contents.keys(), ...unread].reduce((sum, path) => sum + foundAt(path)!.bytes, 0);
    if (bytes > inputBytesMax) throw new KontikiError('EFBIG', `its kustomizations use more than ${inputBytesMax >> 20} MiB`);
    for (const path of unread) contents.set(path, await fs.readFile(join(root, path), bytesMax));
    unread.clear();
  }
}

function inputsByKustomization(files: Files, dirScan: DirectoryScan): Map<string, string[]> {
  const all = [...dirScan.files.keys()].filter(isKustomization);
  const outer = all.filter((name) => !all.some((other) => isIn(name, other) && (!isIn(other, name) || other < name)));
  const inputs = new Map(outer.map((name) => [name, [...inputsOf(files, directoryOf(name)).files.keys()]]));
  const uses = (one: string, other: string) => inputs.get(one)!.includes(other);
  return new Map([...inputs].filter(([name]) => !outer.some((other) => uses(other, name) && !uses(name, other))));
}

/** Replaces the files of the kustomizations in the scan by one entry for each. */
export function joinKustomizations(dirScan: DirectoryScan, kustomizations: ReadonlyMap<string, readonly string[]>): void {
  const all = new Map([...dirScan.ignored, ...dirScan.files]);
  const used = new Set([...kustomizations.values()].flat());
  const owners = [...dirScan.files.keys()].filter(isKustomization);
  for (const [name, found] of dirScan.files) {
    if (kustomizations.has(name) || !(used.has(name) || owners.some((owner) => isIn(name, owner)))) continue;
    dirScan.files.delete(name);
    dirScan.ignored.set(name, found);
  }
  for (const [name, paths] of kustomizations) {
    const inputs = new Map(paths.map((path): [string, FoundFile] => [path, all.get(path)!]));
    const parts = [...inputs.values()];
    dirScan.files.set(name, {
      ...(parts.every(({ stamp }) => stamp) && { stamp: JSON.stringify([...inputs]) }),
      mtimeMs: parts.reduce((latest, { mtimeMs }) => Math.max(latest, mtimeMs), 0),
      bytes: parts.reduce((sum, { bytes }) => sum + bytes, 0),
      isSkipped: all.get(name)!.isSkipped,
      isOpen: parts.some(({ isOpen }) => isOpen),
      inputs,
    });
  }
}

export const bundled = (files: ReadonlyMap<string, Buffer>): Buffer =>
  Buffer.from(JSON.stringify({ inputs: [...files].map(([path, content]) => [path, content.toString('base64')]) }));

/** Undefined for what a node with a release up to 0.2.0 has saved. */
export function unbundled(content: Buffer): Map<string, Buffer> | undefined {
  const { inputs } = (tryParse(content.toString()) ?? {}) as { inputs?: [string, string][] };
  return Array.isArray(inputs) ? new Map(inputs.map(([path, text]) => [path, Buffer.from(text, 'base64')])) : undefined;
}
