/** Generates the example configuration, and the docs/reference pages on keys, commands and metrics. */
import { writeFileSync } from 'node:fs';
import { references } from '../src/cli/reference.ts';

for (const [file, text] of Object.entries(references())) writeFileSync(file, text);
