/** Joins two streams to one that reads from the first and writes to the second. */
import { Duplex, type Readable, type Writable } from 'node:stream';

// Node.js documents this form, but its types know only that of web streams.
export const duplexOf = (readable: Readable, writable: Writable): Duplex => Duplex.from({ readable, writable } as never);
