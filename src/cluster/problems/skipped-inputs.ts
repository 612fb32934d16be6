/** The sources and objects that daemons skip because one has crashed on them: docs/adr/0131-crash-loops.md. */
import { retryUntilAborted } from '../../lib/async/retry.ts';
import { type CrashGuard, noCrashGuard, type StoredInput } from '../../lib/process/crash-guard.ts';
import { version as ownRelease } from '../../lib/version.ts';
import { RecordSet } from '../../records/record.ts';
import type { ClusterStore, StoreReader } from '../../store/types.ts';
import type { PartContext } from '../part.ts';

export interface SkippedInput {
  /** See StoredInput. */
  id: string;
  version: string;
  /** The release that has crashed. Every other one tries the input. */
  release: string;
}

/** What this node knows of its own crashes. */
export interface Crashes {
  /** The inputs that it has crashed on, and that the cluster does not know of yet. */
  blamed(): readonly SkippedInput[];
  forget(): void;
  trace: CrashGuard['run'];
}

/** Beyond this number of records, the oldest are deleted, and their inputs are tried again. */
export const skippedInputsMax = 100;
const retryMs = 1_000;

const records = new RecordSet<SkippedInput>('/kontiki/skipped-inputs/');
export const skipRecord = ({ id, release }: Omit<SkippedInput, 'version'>) => records.at(`${release}/${id}`);

/** A record outlives its version of the input, which is skipped again if it returns. */
export const skippedInputs = (store: StoreReader): SkippedInput[] =>
  records.list(store).filter(({ release }) => release === ownRelease);

export function crashGuardOf(store: StoreReader, crashes: Crashes): CrashGuard {
  function isSkipped(input: StoredInput): boolean {
    const { id } = input;
    const known = [...crashes.blamed(), skipRecord({ id, release: ownRelease }).get(store)];
    return known.some((one) => one?.id === id && one.release === ownRelease && one.version === input.version());
  }
  return { isSkipped, run: crashes.trace };
}

/** Tells the other nodes, so that they need not crash too. */
export async function shareBlamed(store: ClusterStore, crashes: Crashes, signal: AbortSignal): Promise<void> {
  await store.barrier(signal);
  const puts = crashes.blamed().map((input) => skipRecord(input).put(input));
  const others = store.list(records.prefix).records.filter(({ key }) => !puts.some((put) => put.key === key));
  const oldest = others.toSorted((a, b) => b.modRevision - a.modRevision).slice(Math.max(0, skippedInputsMax - puts.length));
  const deletions = oldest.map(({ key }) => ({ type: 'delete' as const, key }));
  await store.write({ conditions: [], operations: [...puts, ...deletions] }, signal);
  crashes.forget();
}

/** It precedes all parts that work on stored input. */
export function crashGuardPart(node: PartContext & { crashes?: Crashes; state: { cluster: ClusterStore } }) {
  const { crashes, state, signal, clock, logger } = node;
  if (!crashes) return { crashGuard: noCrashGuard };

  if (crashes.blamed().length > 0) {
    const onRetry = (error: unknown) => logger.warn({ error }, 'failed to tell the cluster of a skipped input; retrying');
    void retryUntilAborted({ clock, delayMs: retryMs, onRetry, signal }, () => shareBlamed(state.cluster, crashes, signal));
  }
  return { crashGuard: crashGuardOf(state.cluster.local, crashes) };
}
