/** Makes each kustomization in a node's manifests directory one source, together with the files that it uses. */
import { basename, join } from 'node:path';
import { tryParse } from '../../lib/collections/json.ts';
import { KontikiError } from '../../lib/errors.ts';
import { sizeText } from '../../lib/text/size-text.ts';
import type { Pacer } from '../../machinery/manifests/pacer.ts';
import type { DirectoryFs, DirectoryScan, FoundFile } from './directory.ts';
import { InputSearch, type Inputs, kustomizationNames } from './manifests/kustomization.ts';

/** Of the files of all kustomizations together. With more, the directory counts as unreadable. */
const inputBytesMax = 256 << 20;

export const isKustomization = (name: string): boolean => kustomizationNames.includes(basename(name));
export const directoryOf = (name: string): string => name.slice(0, Math.max(0, name.lastIndexOf('/')));
const isIn = (name: string, other: string) => directoryOf(other) === '' || name.startsWith(`${directoryOf(other)}/`);

/** Whether a kustomization is gone while the manifests next to it remain, as after a typo in its name. */
export const hasLeftFiles = (name: string, { files }: DirectoryScan): boolean =>
  isKustomization(name) && files.keys().some((other) => isIn(other, name));

/** Returns the inputs of each kustomization that is built by itself: it is neither below another one nor the base of one. */
export async function findKustomizations(
  fs: DirectoryFs,
  root: string,
  dirScan: DirectoryScan,
  bytesMax: number,
  pacer: Pacer,
): Promise<Map<string, string[]>> {
  const foundAt = (path: string) => dirScan.files.get(path) ?? dirScan.ignored.get(path);
  const used = new Set<string>();
  let bytes = 0;
  /** Returns whether the file can be read. */
  const use = (path: string): boolean => {
    const found = foundAt(path);
    if (!found?.stamp || found.bytes > bytesMax) return false;
    if (!used.has(path)) bytes += found.bytes;
    used.add(path);
    if (bytes > inputBytesMax)
      throw new KontikiError('EFBIG', `its kustomizations use more than ${sizeText(inputBytesMax, 'amount')}`);
    return true;
  };
  const search = new InputSearch(
    {
      list: (path) => dirScan.dirs.get(path)?.entries,
      has: (path) => foundAt(path) !== undefined,
      read: async (path) => (use(path) ? fs.readFile(join(root, path), bytesMax) : undefined),
    },
    pacer,
  );

  const all = [...dirScan.files.keys()].filter(isKustomization);
  const inputs = new Map<string, Inputs['files']>();
  for (const name of all) {
    await pacer.pause();
    if (all.some((other) => isIn(name, other) && (!isIn(other, name) || other < name))) continue;
    const { files } = await search.inputsOf(directoryOf(name));
    for (const path of files.keys()) use(path);
    inputs.set(name, files);
  }

  const outer = [...inputs.keys()];
  const uses = (one: string, other: string) => inputs.get(one)!.has(other);
  const built = outer.filter((name) => !outer.some((other) => uses(other, name) && !uses(name, other)));
  return new Map(built.map((name) => [name, [...inputs.get(name)!.keys()]]));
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
