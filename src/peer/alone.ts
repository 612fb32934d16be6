/**
 * A file that exists while this machine is its cluster's only voter. Then nobody else can call it dead and start its pods, so they need no lease: a
 * daemon that stands still or has ended costs them nothing. It goes before another machine hears of a membership in which it has a vote.
 */
import { closeSync, existsSync, openSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import type { Membership } from '../consensus/types.ts';
import { syncNow } from '../lib/sync.ts';

export function isAlone({ voters, votersOutgoing }: Membership, id: string): boolean {
  return voters.length === 1 && voters[0] === id && votersOutgoing.length === 0;
}

/** Durable when it returns, since the pods' guards believe the file after a power failure, too. */
export function markAlone(file: string, alone: boolean): void {
  if (existsSync(file) === alone) return;
  if (alone) closeSync(openSync(file, 'w', 0o600));
  else rmSync(file);
  syncNow(dirname(file));
}
