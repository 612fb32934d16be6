/**
 * Starts the witness daemon (main.ts). Node.js startup has taken half of a witness's memory budget, and most of that is not
 * needed again, so it is paged out before anything else is loaded.
 */
import { returnPages } from './return-pages.ts';

// Not every kernel lets one process page out another's memory.
await returnPages().catch(() => undefined);
await import('./main.ts');
