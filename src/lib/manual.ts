/** Finds the manual, which is in docs/ in a checkout and in every package. */
import { fileURLToPath } from 'node:url';

/** The path of a page of docs/user in this installation. `moduleUrl` is this file's, or that of its bundle in dist/. */
export function guidePath(page: `${string}.md`, moduleUrl: string = import.meta.url): string {
  const root = moduleUrl.endsWith('.ts') ? '../..' : '..';
  return fileURLToPath(new URL(`${root}/docs/user/${page}`, moduleUrl));
}
