/** Guards of the replication protocol. */
import { type GuardedFile, guarded } from './mutation.ts';

export const replicationGuards: GuardedFile[] = [
  guarded(
    'storage/replication/follower/concurrent-writes.ts',
    ['unit/storage/replication/safety-guards', 'unit/storage/replication/follower'],
    [
      ['a write of a follower precedes its mark', 'if (marked) await marked;', ''],
      ['overlapping writes run together', 'from < at + length && at < to', 'false'],
      ['a failed write is ignored', 'this.#onError(error);', ''],
      ['the unsynced data of a follower is unbounded', 'if (admitted) await admitted;', ''],
    ],
  ),
  guarded(
    'storage/replication/follower/follower-session.ts',
    ['unit/storage/replication/safety-guards', 'unit/storage/replication/follower'],
    [
      ['a follower acknowledges before its sync', 'await this.#writeback.sync();', 'void this.#writeback.sync();'],
      ['a flush overtakes writes', 'await this.#writes.pending;', ';'],
      ['a checkpoint is stored after lost writes', 'if (this.#hasFailed) throw', 'if (false) throw'],
      ['a late checkpoint sets the replica back', '&& checkpointOf(history) >= this.#checkpoint', ''],
      ['a follower zeroes before the mark', 'await replica.regions.markAll(', 'void replica.regions.markAll('],
      ['the baseline is stored before the data', "case 'baseline': await this.#persist();", "case 'baseline':"],
    ],
  ),
  guarded(
    'storage/replication/follower/follower.ts',
    ['unit/storage/replication/safety-guards', 'unit/storage/replication/writer', 'unit/storage/replication/follower'],
    [
      ['a writer overwrites newer data', 'covers(writer, own) ? undefined', 'true ? undefined'],
      ['a writer of an earlier revision is accepted', 'hello.state?.baseline === undefined', 'false'],
      ['a stale writer disconnects the current one', 'hello.term < state.term', 'false'],
      ['a stale writer that has waited is accepted', 'if (term < own.term) return staleTerm;', ''],
      ['an abandoned replica is overwritten', 'if (isUsable(own) && own.line < line) return givenUp;', ''],
      ['a replica counts as complete during its resync', '|| hello.isBehind', ''],
      ['a restarted follower forgets its grant', 'if (replica.regions.state.isFollower) this.#lease.grant();', ''],
      ['a node takes over during its resync', 'if (!isUsable(regions.state))', 'if (false)'],
      ['a takeover reads unsynced data', 'await this.#replica.sync();', ''],
      ['a replica keeps the baseline of another writer', 'own.baseline === writer.baseline', 'true'],
    ],
  ),
  guarded(
    'storage/replication/writer/writer.ts',
    ['unit/storage/replication/safety-guards', 'unit/storage/replication/resync'],
    [
      ['a flush ignores the followers', 'Promise.all([own, responded])', 'own'],
      ['a flush ignores the local disk', 'this.#replica.sync().then(', 'Promise.resolve().then('],
      ['a flush ignores a joining replica', ', ...this.#joining]', ']'],
      ['a writer outlives its term', 'return term === this.#term &&', 'return'],
      ['a failed last mark ends the term with equal replicas', '() => true, () => false,', '() => true, () => true,'],
    ],
  ),
  guarded(
    'storage/replication/writer/writes.ts',
    ['unit/storage/replication/safety-guards', 'unit/storage/replication/resync'],
    [
      ['a discard during a resync leaves no mark', 'regions && !link.isWhole', 'false'],
      ['a write of the writer precedes its mark', 'marked && (await marked)', 'undefined'],
      ['a write that failed locally stays on the followers', 'await this.#revert(at, length, links);', ''],
      ['the unsynced data of the writer is unbounded', 'if (hasRoom) await', 'if (false) await'],
    ],
  ),
  guarded(
    'storage/replication/linux/file-io.ts',
    ['unit/storage/replication/file-io'],
    [
      ['a sync that has lost writes is repeated', '-result === EAGAIN ||', 'true ||'],
      ['a short write counts as complete', 'result === data.length ?', 'result > 0 ?'],
      ['a file is closed while the kernel has its number', 'while (this.#inFlight > 0)', 'while (false)'],
    ],
  ),
  guarded(
    'storage/replication/protocol/packed-socket.ts',
    ['unit/storage/replication/packed-socket'],
    [
      ['a buffer is reused before the socket has sent it', '|| end < batch.filled', ''],
      ['a message overtakes held writes', 'this.#sendHeld(); this.#socket.write(frame);', 'this.#socket.write(frame);'],
    ],
  ),
  guarded(
    'storage/replication/writer/flushes.ts',
    ['unit/storage/replication/safety-guards'],
    [['an earlier acknowledgement counts for a later flush', '&& link.flushed >= order', '']],
  ),
  guarded(
    'storage/replication/protocol/send-window.ts',
    ['unit/storage/replication/safety-guards'],
    [
      [
        'writes wait forever for a lost follower',
        'Promise.allSettled([ping?.acknowledged])',
        'ping?.acknowledged.catch(() => new Promise(() => {}))',
      ],
    ],
  ),
  guarded(
    'storage/replication/writer/replicator.ts',
    ['unit/storage/replication/safety-guards', 'unit/storage/replication/slow-replicas'],
    [
      ['a queued resync changes the replica', 'await abortable(this.#turn.finished, signal);', ''],
      ['a refused writer continues', 'error.code === staleTerm ||', ''],
      ['the record hides a resync', 'if (!this.#isNeeded) await recordFill();', ''],
      ['a replica joins before its resync has finished', 'await queued.finished;', ''],
    ],
  ),
  guarded(
    'storage/replication/resync/resync.ts',
    ['unit/storage/replication/safety-guards'],
    [
      ['a resync does not pass marks on', 'if (dirty.length > 0)', 'if (false)'],
      ['a full resync trusts the marks', 'isFull ? all :', ''],
      ['data stays where the writer has a hole', 'else if (flags !== ownData)', 'else if (false)'],
      ['an unexplained difference is overwritten without a copy', 'if (flags & unmarked) await', 'if (false) await'],
      ['a difference is overwritten although its copy has failed', 'throw link.isOpen ?', 'return link.isOpen ?'],
    ],
  ),
  guarded(
    'storage/replication/verification/comparison.ts',
    ['unit/storage/replication/safety-guards'],
    [
      ['a scrub skips the holes of the writer', ', ...remote]', ']'],
      ['a scrub skips the holes of the follower', '[replica.extents(from, to - from),', '['],
      ['different checksums count as equal', '&& own.equals(digest)', ''],
    ],
  ),
  guarded(
    'storage/replication/protocol/regions.ts',
    ['unit/storage/replication/safety-guards', 'unit/storage/replication/writer'],
    [
      ['a write overtakes a mark in flight', 'if (this.#inFlight.has(region))', 'if (false)'],
      ['a failed mark counts as written', 'for (const region of regions) this.#unwritten.add(region);', ''],
      ['a resync ignores the marks of the follower', '|| (theirs.marks[region] ?? 0) >= since', ''],
      ['a resync ignores the lower marks of missed terms', ', ...missed.map(({ common }) => common)', ''],
    ],
  ),
  guarded(
    'storage/replication/protocol/history.ts',
    ['unit/storage/replication/start-plan', 'unit/storage/replication/safety-guards'],
    [
      ['marks count without a common baseline', '|| theirs.baseline === undefined || theirs.baseline !== ours.baseline', ''],
      ['marks count without a common history', 'theirs.history?.timelines.some(({ id }) => known.has(id)) ?? false', 'true'],
      ['a partial replica counts as usable', '&& !state.partial', ''],
      ['an older replica covers a newer one', 'checkpoints.get(fork.id)!) + 1', 'checkpoints.get(fork.id)!) + 2'],
    ],
  ),
  guarded(
    'storage/replication/leases/replica-lease.ts',
    ['unit/storage/replication/writer'],
    [
      ['a follower takes over during its grant', 'replicaLeaseMs + 500', '500'],
      ['a writer has a lease without grants', ', ...grantsMs', ''],
    ],
  ),
  guarded(
    'storage/replication/agent/start-plan.ts',
    ['unit/storage/replication/start-plan', 'unit/storage/replication/replicas'],
    [
      ['a term begins before all restored nodes have answered', 'unheard.length > 0', 'false'],
      ['an older replica silently replaces a lost one', '!isUsable(own) && !record.unverified', 'false'],
      ['diverged replicas overwrite each other', '!newest && candidates.length > 0', 'false'],
      ['an unlisted replica with newer data is deleted', '&& covers(survey.get(node)!, own)', ''],
      ['a replica of another lineage is deleted', '|| own.line !== record.line', ''],
    ],
  ),
  guarded(
    'storage/replication/agent/replicas.ts',
    ['unit/storage/replication/replicas'],
    [
      ['a replica in use is removed', "if (!(await process.call('rest', file))) return false;", ''],
      ['a stale cache removes a replica', 'await ifFound(records.latest(name))', 'known'],
      ['data without a state file is overwritten', '!state && (await this.hasData(file))', 'false'],
    ],
  ),
];
