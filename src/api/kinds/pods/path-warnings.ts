/** Warns of files in one volume that hide each other. */
import { cutText } from '../../../lib/text/cut-text.ts';
import type { Volume } from '../../../machinery/kinds/types.ts';
import { warningsMax } from '../../objects/first-warnings.ts';

/** A warning shows this much of a path. */
const shownPathMax = 256;

interface File {
  path: string;
  /** The source, in projected volumes. */
  from: string;
}

export function pathWarnings({ name, secret, configMap, downwardAPI, projected }: Volume): string[] {
  const files = (items: { path: string }[] | undefined, from = '') => (items ?? []).map(({ path }) => ({ path, from }));
  const at = `volume ${JSON.stringify(name)}`;
  if (secret) return overlaps(files(secret.items), `${at} (Secret ${JSON.stringify(secret.secretName ?? '')})`);
  if (configMap) return overlaps(files(configMap.items), `${at} (ConfigMap ${JSON.stringify(configMap.name ?? '')})`);
  if (downwardAPI) return overlaps(files(downwardAPI.items), `${at} (DownwardAPI)`);
  const sources = projected?.sources ?? [];
  const empty = sources
    .filter((source) => Object.keys(source).length === 0)
    .map(() => `${at} (Projected) has no sources provided`);
  const all = sources.flatMap((source) => [
    ...files(source.secret?.items, ` (Secret ${JSON.stringify(source.secret?.name ?? '')})`),
    ...files(source.configMap?.items, ` (ConfigMap ${JSON.stringify(source.configMap?.name ?? '')})`),
    ...files(source.downwardAPI?.items, ' (DownwardAPI)'),
    ...(source.serviceAccountToken ? [{ path: source.serviceAccountToken.path, from: ' (ServiceAccountToken)' }] : []),
  ]);
  return [...empty, ...overlaps(all, `${at} (Projected)`)];
}

/** Of all pairs there may be millions, so the search ends with as many as a response can show. */
function overlaps(files: File[], at: string): string[] {
  // In this order, the files within a path follow it directly.
  const sorted = files
    .map((file, index) => ({ index, directory: `${file.path}/` }))
    .sort((a, b) => (a.directory < b.directory ? -1 : a.directory > b.directory ? 1 : 0));
  const pairs: [later: number, earlier: number][] = [];
  for (const [position, outer] of sorted.entries()) {
    for (let next = position + 1; pairs.length < warningsMax && sorted[next]?.directory.startsWith(outer.directory); next++) {
      const { index } = sorted[next]!;
      pairs.push([Math.max(index, outer.index), Math.min(index, outer.index)]);
    }
  }
  const shown = (index: number) => `${JSON.stringify(cutText(files[index]!.path, shownPathMax))}${files[index]!.from}`;
  return pairs
    .sort((a, b) => a[0] - b[0] || a[1] - b[1])
    .map(([later, earlier]) => `${at}: overlapping paths: ${shown(later)} with ${shown(earlier)}`);
}
