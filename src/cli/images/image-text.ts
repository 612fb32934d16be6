/** Formats images. Pure. */

import { type ImageVersion, importedRepository } from '../../machinery/pods/imported-images.ts';
import { readableBytes } from '../../machinery/values/words.ts';
import { textTable } from '../terminal/output.ts';

export const nameHelp = 'name for the image: a repository (keeps the tags in the archive) or a repository with a tag';

export interface ListedImage {
  id: string;
  references: string[];
  digests: string[];
  sizeBytes: number;
  usedBy: string[];
  pinned: boolean;
}

/** One row for each name. An image without a tag has one row with `<none>`. */
export function formatImages(images: readonly ListedImage[]): string {
  const rows = images.flatMap(({ id, references, digests, sizeBytes, pinned, usedBy }) => {
    const names = references.length > 0 ? references : [`${digests[0]?.split('@')[0] ?? '<none>'}:<none>`];
    return names.map((name) => [
      name.slice(0, name.lastIndexOf(':')),
      name.slice(name.lastIndexOf(':') + 1),
      id.slice('sha256:'.length, 'sha256:'.length + 12),
      readableBytes(sizeBytes),
      pinned ? 'yes' : 'no',
      usersText(usedBy),
    ]);
  });
  rows.sort((a, b) => (a.join(' ') < b.join(' ') ? -1 : 1));
  return textTable([['REPOSITORY', 'TAG', 'IMAGE ID', 'SIZE', 'PINNED', 'USED BY'], ...rows]);
}

/** One row for each tag. A version without one is named by its digest. */
export function formatVersions(versions: readonly ImageVersion[]): string {
  const rows = versions.flatMap(({ namespace, repository, tags, digest, platforms, sizeBytes, replicas, usedBy }) => {
    const suffixes = tags.length > 0 ? tags.map((tag) => `:${tag}`) : [`@${digest}`];
    const details = [platforms.join(','), readableBytes(sizeBytes), String(replicas), usersText(usedBy)];
    return suffixes.map((suffix) => [`${importedRepository(namespace, repository)}${suffix}`, ...details]);
  });
  return textTable([['IMAGE', 'PLATFORMS', 'SIZE', 'REPLICAS', 'USED BY'], ...rows]);
}

function usersText([first = '-', ...others]: readonly string[]): string {
  return others.length > 0 ? `${first} and ${others.length} more` : first;
}
