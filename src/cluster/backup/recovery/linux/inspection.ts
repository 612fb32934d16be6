/** Reads the logs and states in the data directories of stopped peers. Works on copies and changes nothing. */

import { existsSync } from 'node:fs';
import { cp, mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { pathsOf } from '../../../../config/config.ts';
import { readOfflineLog } from '../../../../consensus/index.ts';
import { readIdentity } from '../../../../data-dir/identity.ts';
import { linuxFiles } from '../../../../host/linux/index.ts';
import { errorMessage } from '../../../../lib/errors.ts';
import { settingsRecord } from '../../../../records/cluster-records.ts';
import { membersIn } from '../../../../records/recorded-members.ts';
import { Store } from '../../../../store/index.ts';
import type { Found, Inspected } from '../recovery-plan.ts';

/** Copies into `scratch`, an empty directory that the caller removes later. */
export async function inspectDir(dir: string, scratch: string): Promise<Inspected> {
  const paths = pathsOf(dir);
  let known: Inspected = { folder: dir, incarnation: 0 };
  try {
    const identity = readIdentity(linuxFiles, paths);
    if (!identity) return { ...known, problem: "identity.json not found: this is not a node's data directory" };
    const { id: peer, nodeName, incarnation, member, client, witness } = identity;
    known = { ...known, peer, nodeName, incarnation };
    if (client) return { ...known, problem: 'this was a worker node: it has no Raft log and no state' };
    if (witness)
      return { ...known, problem: 'this was a witness: it stores the Raft log and state only as opaque data for other nodes' };
    if (!member) return { ...known, problem: 'this host never joined a cluster' };
    if (!existsSync(paths.raft) || !existsSync(paths.store)) return { ...known, problem: 'its Raft log or state is missing' };
    const found = await inspectCopies(await copyOf(paths.raft, scratch, 'raft'), await copyOf(paths.store, scratch, 'store'));
    return typeof found === 'string' ? { ...known, problem: found } : { ...known, found };
  } catch (error) {
    // Shown to the administrator: other directories may still be usable.
    return { ...known, problem: errorMessage(error) };
  }
}

async function copyOf(dir: string, scratch: string, name: string): Promise<string> {
  const copy = join(scratch, name);
  await mkdir(scratch, { recursive: true, mode: 0o700 });
  // A copied symlink would redirect the recovery's writes to the original.
  await cp(dir, copy, { recursive: true, dereference: true });
  return copy;
}

async function inspectCopies(raftDir: string, storeDir: string): Promise<Found | string> {
  await using store = await Store.open({ dir: storeDir });
  const settings = settingsRecord.get(store);
  if (!settings) return 'its state is not a valid cluster state';
  const { clusterId } = settings;
  const members = membersIn(store);
  const { applied, revision, damage } = store;
  const log = await readOfflineLog(raftDir, applied);
  return log ? { applied, revision, clusterId, members, damage, log, storeDir } : 'its Raft log is empty';
}
