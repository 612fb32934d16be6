/**
 * A directory for which its layer has no entry keeps the owner, mode and attributes that it has in the lower layers, as with
 * containerd. Images share a layer whatever lies below it, so these are not written into the layer. They go into an added layer
 * right above it, which has only such directories and their parents, and therefore cannot reveal or hide anything.
 */
import { lstatSync, mkdirSync, readFileSync, readlinkSync, type Stats } from 'node:fs';
import { tolerating } from '../../lib/errors.ts';
import { callMetadata } from './file-metadata.ts';
import { hostPath, parentOf, resolvePath } from './layer-paths.ts';
import { isKeptAttribute, LayerTree } from './layer-tree.ts';
import { TarError, type TarHeader } from './tar-format.ts';
import type { LayerFiles } from './unpack.ts';

interface Layer {
  dir: string;
  /** Its directories without an entry, parents first. */
  implicit: Set<string>;
}

/** A directory of a layer. */
interface Place {
  dir: string;
  path: string;
}

/** Creates `target/N` for each layer N that needs an added layer, and returns these numbers. `stack` begins with the lowest. */
export function inheritParents(stack: readonly Omit<LayerFiles, 'recipe'>[], target: string): number[] {
  const layers = stack.map(({ dir, implicit }) => {
    const list = tolerating(['ENOENT'], () => readFileSync(implicit, 'latin1'));
    return { dir, implicit: new Set(list?.split('\0')) };
  });

  return [...layers.keys()].filter((at) => {
    const inherited = inheritedEntries(layers, at);
    if (inherited.size > 0) writeLayer(`${target}/${at}`, layers[at]!, inherited);
    return inherited.size > 0;
  });
}

/** The entries that would change what a container sees. */
function inheritedEntries(layers: readonly Layer[], at: number): Map<string, TarHeader> {
  const { dir, implicit } = layers[at]!;
  const [lower, higher] = [layers.slice(0, at), layers.slice(at + 1)];
  const origins = new Map<string, Place>();
  // What is new in this layer has only new children. This saves most of the work for a large tree.
  const fresh = new Set<string>();
  for (const path of implicit) {
    const isFresh = fresh.has(parentOf(path)) || lower.every((layer) => !follow(layer, path));
    const origin = isFresh ? undefined : originOf(lower, path);
    if (isFresh) fresh.add(path);
    if (origin) origins.set(path, origin);
  }

  const paths = [...origins.keys()];
  const present = entriesAt(paths.map((path) => ({ dir, path })));
  const wanted = entriesAt([...origins.values()]);
  const differing = paths.flatMap((path, index) =>
    isSame(present[index]!, wanted[index]!) ? [] : [[path, wanted[index]!] as const],
  );

  // A higher layer with that path decides alone.
  const isTopmost = (path: string) => higher.every((layer) => follow(layer, path)?.path !== path);
  return new Map(differing.some(([path]) => isTopmost(path)) ? differing : []);
}

/** The directory that the highest of these layers has at the path, or the one that it has inherited from. */
function originOf(layers: readonly Layer[], path: string): Place | undefined {
  for (const [at, layer] of [...layers.entries()].toReversed()) {
    const found = follow(layer, path);
    if (!found) continue;
    if (!found.stat.isDirectory() || found.path === '') return undefined;

    const inherited = layer.implicit.has(found.path) ? originOf(layers.slice(0, at), found.path) : undefined;
    return inherited ?? { dir: layer.dir, path: found.path };
  }
  return undefined;
}

/** What the path leads to within the layer. */
function follow({ dir }: Layer, wanted: string): { path: string; stat: Stats } | undefined {
  const absent = ['ENOENT', 'ENOTDIR', 'ENAMETOOLONG'];
  const linkAt = (link: string) => tolerating([...absent, 'EINVAL'], () => readlinkSync(hostPath(dir, link), 'latin1'));
  try {
    const path = resolvePath(wanted, linkAt);
    const stat = tolerating(absent, () => lstatSync(hostPath(dir, path)));
    return stat && { path, stat };
  } catch (error) {
    // A loop of links leads nowhere.
    if (error instanceof TarError) return undefined;
    throw error;
  }
}

function entriesAt(places: readonly Place[]): TarHeader[] {
  const absolute = ({ dir, path }: Place) => `${Buffer.from(dir).toString('latin1')}/${path}`;
  const lists = callMetadata(
    '/',
    places.map((place) => ['attributes', absolute(place)]),
  );

  return places.map(({ dir, path }, index) => {
    const { mode, uid, gid, mtimeNs } = lstatSync(hostPath(dir, path), { bigint: true });
    const list = lists[index]!;
    const pairs = list.flatMap((name, at) => (at % 2 === 0 ? [[name.toString('latin1'), list[at + 1]!] as const] : []));
    const nanoseconds = String(mtimeNs < 0n ? -mtimeNs : mtimeNs).padStart(10, '0');
    return {
      type: '5',
      path,
      linkPath: '',
      sizeBytes: 0,
      deviceMajor: 0,
      deviceMinor: 0,
      mode: Number(mode) & 0o7777,
      uid: Number(uid),
      gid: Number(gid),
      modified: `${mtimeNs < 0n ? '-' : ''}${nanoseconds.slice(0, -9)}.${nanoseconds.slice(-9)}`,
      attributes: new Map(pairs.filter(([name]) => isKeptAttribute(name))),
    };
  });
}

function isSame(one: TarHeader, other: TarHeader): boolean {
  const facts = ({ mode, uid, gid, attributes }: TarHeader) => JSON.stringify([mode, uid, gid, [...attributes]]);
  return facts(one) === facts(other);
}

function writeLayer(target: string, { dir }: Layer, inherited: ReadonlyMap<string, TarHeader>): void {
  const paths = new Set<string>();
  for (const path of inherited.keys()) for (let part = path; part !== ''; part = parentOf(part)) paths.add(part);

  mkdirSync(target, { recursive: true, mode: 0o755 });
  const tree = new LayerTree(target);
  // Children first: they must not inherit the default ACL of a parent.
  const own = entriesAt(
    [...paths]
      .sort()
      .toReversed()
      .map((path) => ({ dir, path })),
  );
  for (const { path, modified, ...entry } of own) {
    const header = { ...entry, ...inherited.get(path), path, modified };
    if (tree.place(header) === path) tree.add(path, header);
  }
  tree.finish();
}
