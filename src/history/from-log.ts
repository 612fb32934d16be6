/** Recovers the changes that the recorder lost in a crash: the log still has the transactions, and the store has their results. */
import { StoreError } from '../store/errors.ts';
import { originOf } from '../store/origin.ts';
import type { LogEntry } from '../store/state.ts';
import { decodeTransaction, splitTransactions } from '../store/transaction.ts';
import type { Transaction, TransactionResult } from '../store/types.ts';
import type { HistoryChange } from './changes.ts';

/** The changes of all revisions after `from` up to `to`; undefined when they are not all in `entries`. */
export function changesFromLog(
  entries: readonly LogEntry[],
  resultOf: (requestId: string) => TransactionResult | undefined,
  { from, to }: { from: number; to: number },
): HistoryChange[] | undefined {
  const changes: HistoryChange[] = [];
  let next = from + 1;
  for (const { kind, data } of entries) {
    if (kind !== 'normal') continue;
    for (const bytes of splitTransactions(data)) {
      const transaction = decoded(bytes);
      const result = transaction && resultOf(transaction.requestId);
      // A repeated transaction has the revision of the first one, and a no-op that of its predecessor.
      if (!result?.ok || result.revision !== next || next > to) continue;
      changes.push(changeOf(transaction as Transaction, next++));
    }
  }
  return next > to ? changes : undefined;
}

function changeOf({ conditions, operations }: Transaction, revision: number): HistoryChange {
  const { atMs = 0, user = '', program = '' } = originOf(conditions.at(-1)?.key ?? '') ?? {};
  const writes = operations.map((operation): HistoryChange['writes'][0] => [
    operation.key,
    operation.type === 'put' ? operation.value : undefined,
  ]);
  return { revision, atMs, user, program, writes };
}

/** Undefined for an entry that is not a transaction, which had no effect. */
function decoded(bytes: Uint8Array): Transaction | undefined {
  try {
    return decodeTransaction(bytes);
  } catch (error) {
    if (error instanceof StoreError) return undefined;
    throw error;
  }
}
