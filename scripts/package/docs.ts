/** The manual in the packages, where src/lib/manual.ts finds it. */
import { cpSync, globSync } from 'node:fs';
import { join } from 'node:path';
import manifest from '../../package.json' with { type: 'json' };

/** Copies the same pages that npm packs for an installation from a git URL. */
export function copyDocs(tree: string): void {
  const patterns = manifest.files.filter((pattern) => pattern.endsWith('.md'));
  for (const page of globSync(patterns)) cpSync(page, join(tree, page));
}
