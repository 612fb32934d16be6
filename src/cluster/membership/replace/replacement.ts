/**
 * Replaces the identity of a peer whose log is damaged or gone. Such a peer has forgotten its promises: votes, a term, entries
 * that counted as stored. So it must never use its old identity in Raft again. It takes a new identity, sends a member a request to replace
 * the old one, quarantines the damaged files, and rejoins as a new member that the leader promotes when it has caught up.
 * docs/adr/0006-damaged-log.md explains why this is safe.
 */

import { join } from 'node:path';
import type { NodePaths } from '../../../config/config.ts';
import { type Identity, removedMessage, saveIdentity } from '../../../data-dir/identity.ts';
import type { Files } from '../../../host/host.ts';
import { isCorruption } from '../../../lib/corruption.ts';
import { errorMessage } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logging/logger.ts';
import { guidePath } from '../../../lib/manual.ts';
import { NodeError } from '../../../lib/node-error.ts';
import { delay } from '../../../lib/time/clock.ts';
import type { Member } from '../../../peer/peer-protocol.ts';
import type { MemberRecord } from '../../../records/cluster-records.ts';
import type { SendPeerRequest } from '../../../rpc/peer-requests.ts';
import { decodePeerResponse, encodePeerRequest } from '../../../rpc/peer-requests.ts';
import { Store, type StoreOptions } from '../../../store/index.ts';
import type { Stranger } from '../../../transport/types.ts';
import { queryStrangers } from '../rejoin/member-search.ts';
import { type IdentityHost, newReplacement, stampOf } from './log-damage.ts';

/** The node cannot be readmitted without a quorum. After this time the daemon exits and says what to do. */
const timeoutMs = 60_000;
const roundMs = 1_000;
const addressesMax = 4;
/** How many directories of damaged files are kept; older ones are deleted. */
const keptMax = 3;
/** The data directory may also hold a user's files, and a directory that was renamed is meant to stay. */
const damagedName = /^damaged-\d{8}T\d{9}Z$/;

/**
 * Opens the state. An unreadable one is quarantined and rebuilt from the log; if the log does not reach back far enough, it
 * counts as damaged too.
 */
export async function openState(host: IdentityHost, paths: NodePaths, dataDir: string, options: StoreOptions, logger: Logger) {
  try {
    return await Store.open({ ...options, dir: paths.store });
  } catch (error) {
    if (!isCorruption(error)) throw error;
    const dir = `damaged-${stampOf(host.clock)}`;
    logger.error({ error, folder: dir }, 'the on-disk state is unreadable; moving it aside');
    quarantine(host.files, dataDir, dir, [paths.store]);
    return await Store.open({ ...options, dir: paths.store });
  }
}

export interface ReplacementOptions {
  paths: NodePaths;
  identity: Identity;
  /** This node's record under its old identity. */
  self: MemberRecord;
  /** Members that may be queried. */
  members: readonly Member[];
  /** What is damaged. */
  reason: string;
  /** Uses the old identity, which proves that this node may hand over its membership. */
  sendRequest: SendPeerRequest;
  /** The peers met since the last call. They are queried for the current members. */
  strangers: () => Promise<Stranger[]>;
  signal?: AbortSignal;
  host: IdentityHost;
  logger: Logger;
  timeoutMs?: number;
}

/**
 * Resolves with the members when the cluster has replaced the old identity; then call `finishReplacement`. Throws NodeError
 * 'LogDamaged' when no member can do that, and 'Removed' when the old identity is no longer a member.
 */
export async function requestReplacement(options: ReplacementOptions): Promise<Member[]> {
  const { paths, identity, members, reason, host, logger } = options;
  const { clock, files } = host;
  const others = members.filter(({ id }) => id !== identity.id);
  if (others.length === 0) {
    const what = 'no other cluster member is known. No file was changed';
    throw new NodeError(
      'LogDamaged',
      `${reason}; ${what}: restore a backup (kontiki backup restore), see ${guidePath('restore-state.md')}`,
    );
  }
  const next = identity.replacement ?? (await newReplacement(host, reason));
  // Persisted before any request: from here on the old identity must not be used, even if the log is readable next time.
  identity.replacement = next;
  saveIdentity(files, paths, identity);
  logger.error(
    { code: 'IdentityReplaced', reason, former: identity.id, next: next.id },
    "this node's Raft log is corrupt: rejoining with a new identity",
  );
  const endMs = clock.monotonicMs() + (options.timeoutMs ?? timeoutMs);
  let current = [...members];
  for (;;) {
    const refusals = await queryMembers(options, current, next.id);
    if (refusals === 'replaced') return current;

    const found = await queryStrangers(options, await options.strangers());
    if (found) {
      // The new identity starts with this list.
      files.write(paths.members, JSON.stringify(found));
      current = found;
    }

    if (clock.monotonicMs() >= endMs) throw new NodeError('LogDamaged', hopeless(reason, refusals));
    await delay(clock, roundMs, options.signal);
  }
}

interface Reply {
  nodeName: string;
  outcome: string;
  /** Whether the member has tried the replacement. */
  hasTried: boolean;
}

/** Only a member that has failed to write is evidence of a lost quorum. Unreachable ones may be healthy. */
function hopeless(reason: string, refusals: readonly Reply[]): string {
  const causes = refusals.map(({ nodeName, outcome }) => `${nodeName}: ${outcome}`).join('; ');
  const fix = refusals.some(({ hasTried }) => hasTried)
    ? 'If a majority of the voters is lost or corrupt, recover from a node whose Raft log is intact: kontiki quorum recover'
    : 'Run kontiki status on another node. If the cluster is healthy, check the network, or remove this node and add it again';
  return `${reason}; no member could readmit this node (${causes}). It retries at its next start. ${fix}, see ${guidePath('recovery.md')}`;
}

/** Returns the refusals, unless a member has made the replacement. */
async function queryMembers(options: ReplacementOptions, members: readonly Member[], id: string): Promise<'replaced' | Reply[]> {
  const { paths, identity, host } = options;
  const refusals: Reply[] = [];
  for (const member of members.filter((other) => other.id !== identity.id)) {
    const reply = await requestFromMember(options, member, id);
    if (reply.outcome === 'replaced') return 'replaced';
    if (reply.outcome === 'unknown') {
      identity.removed = true;
      saveIdentity(host.files, paths, identity);
      throw new NodeError('Removed', removedMessage(identity.nodeName));
    }
    refusals.push(reply);
  }
  return refusals;
}

async function requestFromMember(options: ReplacementOptions, member: Member, id: string): Promise<Reply> {
  const { self, sendRequest } = options;
  const { nodeName } = member;
  const request = encodePeerRequest({ type: 'replace', member: { ...self, id } });
  let refusal = 'no known address';
  for (const address of member.addresses.slice(0, addressesMax)) {
    try {
      const { from, response } = await sendRequest(address, request, member.id);
      if (from === member.id) {
        const outcome = decodePeerResponse('replace', response)?.outcome;
        return { nodeName, outcome: outcome ?? 'malformed response', hasTried: outcome !== undefined };
      }
      refusal = 'a peer with another identity has its address';
    } catch (error) {
      refusal = errorMessage(error);
    }
  }
  return { nodeName, outcome: refusal, hasTried: false };
}

/**
 * Quarantines the damaged files and takes the new identity. Log and state must be closed. Can be repeated after a crash at any
 * point, because the identity is written last.
 */
export function finishReplacement(files: Files, dataDir: string, paths: NodePaths, identity: Identity, logger: Logger): void {
  const { replacement: next } = identity;
  if (!next) throw new TypeError('no member replacement is in progress');
  quarantine(files, dataDir, next.folder, [paths.raft, paths.store]);
  files.write(join(dataDir, next.folder, 'damage.json'), `${JSON.stringify({ peer: identity.id, reason: next.reason })}\n`);
  const { incarnation, nodeName, witness, caPublicKey } = identity;
  const { id, privateKey } = next;
  saveIdentity(files, paths, { id, privateKey, incarnation, nodeName, member: true, founder: false, witness, caPublicKey });
  dropOldest(files, dataDir, next.folder, logger);
}

/** Moves existing pieces into a directory below `dataDir`. */
function quarantine(files: Files, dataDir: string, dir: string, pieces: readonly string[]): void {
  const kept = join(dataDir, dir);
  files.makeDirectory(kept);
  for (const piece of pieces) {
    const target = join(kept, piece.slice(dataDir.length + 1));
    if (!files.exists(piece)) continue;
    // An interrupted attempt may have moved the damaged piece already. What was created since is kept next to it.
    let free = target;
    for (let number = 2; files.exists(free); number++) free = `${target}.${number}`;
    files.rename(piece, free);
  }
  files.sync(kept);
  files.sync(dataDir);
}

/** `latest` stays even if a wrong clock gave it the oldest name. */
function dropOldest(files: Files, dataDir: string, latest: string, logger: Logger): void {
  const earlier = files.list(dataDir).filter((name) => damagedName.test(name) && name !== latest);
  const reason = { type: 'retention', setting: `the latest ${keptMax} damaged-… directories` } as const;
  for (const name of earlier.sort().slice(0, 1 - keptMax)) files.removeData(join(dataDir, name), { reason, logger });
}
