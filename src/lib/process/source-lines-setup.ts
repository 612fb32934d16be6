/** The build injects this module into every entry point (scripts/bundle.ts), so each process and thread maps its stack traces. */
import { openSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { areStackTracesMapped, mapStackTraces, sourceLinesFile, sourceLookup } from './source-lines.ts';

function setUp(): void {
  const url = new URL('.', import.meta.url);
  // Stays open: the table must match the running code after an upgrade has replaced the files, and be readable when descriptors run out.
  const fd = openSync(new URL(sourceLinesFile, url), 'r');
  mapStackTraces(sourceLookup(fd, { path: fileURLToPath(url), url: url.href }));
}

try {
  // Bundles that share no chunks have a copy each.
  if (!areStackTracesMapped()) setUp();
} catch {
  // The program works without the table; its stack traces then name positions in the bundles.
}
