import { closeSync, openSync } from 'node:fs';
import { basename, dirname } from 'node:path';

/** See unix(7). */
const pathBytesMax = 107;

export interface SocketPath {
  path: string;
  /** Must be called when the socket is closed. */
  release(): void;
}

/** The socket's path, or a short alias: a path that fits inside a container may be too long outside it. */
export function socketPath(path: string): SocketPath {
  if (Buffer.byteLength(path) <= pathBytesMax) return { path, release: () => {} };
  const dir = openSync(dirname(path), 'r');
  return { path: `/proc/self/fd/${dir}/${basename(path)}`, release: () => closeSync(dir) };
}
