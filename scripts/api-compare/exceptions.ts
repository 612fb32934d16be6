/** data/api-exceptions.tsv: the intended differences from the Kubernetes API, each with its reason. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Exception } from './differences.ts';

export function apiExceptions(): (Exception & { why: string })[] {
  const text = readFileSync(join(import.meta.dirname, '../../data/api-exceptions.tsv'), 'utf8');
  return text
    .split('\n')
    .slice(1)
    .filter((line) => line !== '')
    .map((line) => {
      const [subject = '', item = '', why = ''] = line.split('\t');
      return { subject, item, why };
    });
}
