/** Finds what fills the state. It reads only keys and lengths. */
import { countedSize } from '../../store/counted-size.ts';
import type { StoreReader } from '../../store/types.ts';

const namesMax = 3;

/** Names with their bytes, largest first. */
export type Ranking = [name: string, bytes: number][];

/** Kinds are named as kubectl takes them. Kontiki's own records are named by their key prefix. */
export function largestParts(store: Pick<StoreReader, 'list'>): { kinds: Ranking; namespaces: Ranking } {
  const kinds = new Map<string, number>();
  const namespaces = new Map<string, number>();

  for (const record of store.list('/').records) {
    const bytes = countedSize(record);
    const add = (sizes: Map<string, number>, name: string) => sizes.set(name, (sizes.get(name) ?? 0) + bytes);
    const [, root, group, plural = '', namespace = '', name] = record.key.split('/');
    if (root !== 'registry') {
      add(kinds, `/${root}/${group}`);
      continue;
    }

    add(kinds, group === 'core' ? plural : `${plural}.${group}`);
    if (name !== undefined) add(namespaces, namespace);
  }

  return { kinds: ranked(kinds), namespaces: ranked(namespaces) };
}

const ranked = (sizes: Map<string, number>): Ranking => [...sizes].sort((a, b) => b[1] - a[1]).slice(0, namesMax);
