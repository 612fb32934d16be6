/** The Unix sockets between haproxy's own sections. They are in its chroot, which other nodes of the host may share. */
import { hash } from 'node:crypto';
import { glob, rm } from 'node:fs/promises';
import { root } from './haproxy-streams.ts';

/** Inside the chroot. `dataDir` is the agent's. */
export const socketPrefix = (dataDir: string): string => `/kontiki-${hash('sha256', dataDir).slice(0, 12)}`;

/** Haproxy leaves them when it exits. */
export async function removeHaproxySockets(dataDir: string, chroot = root): Promise<void> {
  for await (const path of glob(`${chroot}${socketPrefix(dataDir)}*`)) await rm(path, { force: true });
}
