/** Loads or initializes a peer's log, and checks that it matches the state machine. */
import { bootstrapState, discardedLogState, emptyState } from './core.ts';
import { ConsensusError, checkLogNotRolledBack } from './errors.ts';
import { type StoredLog, settleRestore, storedAfter } from './log-batch.ts';
import type { ConsensusNodeOptions } from './node-options.ts';

type Options = Pick<
  ConsensusNodeOptions,
  'id' | 'bootstrap' | 'expectsLog' | 'confirmed' | 'forgotten' | 'storage' | 'stateMachine'
>;

/** Rejects with 'LogCorrupt', 'LogMissing', 'LogSetBack', 'StorageFailed' or 'StateMismatch'. */
export async function openLog(options: Options): Promise<{ stored: StoredLog; durable: { index: number; term: number } }> {
  const { storage, stateMachine, confirmed = 0, forgotten } = options;
  let stored = (await storage.load()) ?? (await begin(options));
  const durable = stateMachine.durable();
  const settle = settleRestore(stored, durable);
  if (settle) {
    await storage.write(settle);
    stored = storedAfter(stored, settle);
  }
  const { base, entries } = stored;
  const expected = durable.index === base.index ? base.term : entries[durable.index - base.index - 1]?.term;
  if (expected !== durable.term) {
    throw new ConsensusError(
      'StateMismatch',
      `the state machine is at entry ${durable.index} of term ${durable.term}, but the Raft log does not contain that entry`,
      { durable, firstIndex: base.index + 1, lastIndex: base.index + entries.length },
    );
  }
  if (confirmed > (forgotten?.index ?? 0)) checkLogNotRolledBack(base.index + entries.length, confirmed);
  return { stored, durable };
}

async function begin({ id, bootstrap, expectsLog, forgotten, storage }: Options): Promise<StoredLog> {
  if (expectsLog)
    throw new ConsensusError(
      'LogMissing',
      'the Raft log of this node is lost, including the votes and entries that it had acknowledged',
    );
  const first = forgotten ? discardedLogState(id, forgotten) : bootstrap ? bootstrapState(id) : emptyState();
  await storage.write({ hardState: first.hardState, entries: first.entries });
  return { ...first, restoring: undefined };
}
