/**
 * Starts the daemon of a witness (main.ts). The start of Node.js itself has taken half of the memory that a witness may have, and most of that is
 * not needed again, so it is returned before anything else is loaded.
 */
import { returnPages } from './return-pages.ts';

// Not every kernel lets a process return the memory of another one.
await returnPages().catch(() => undefined);
await import('./main.ts');
