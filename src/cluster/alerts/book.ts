/** The alerts in the replicated state, so that a new leader neither repeats nor forgets them. Daemons of earlier releases leave the record alone. */
import { decodeJson } from '../../lib/bytes.ts';
import type { AlertBook } from '../../rpc/messages/alerts.ts';
import type { ClusterStore, StoreReader } from '../../store/types.ts';
import { emptyBook } from './alert.ts';

const key = '/kontiki/alerts';

export function alertBook(store: StoreReader): AlertBook {
  const record = store.get(key);
  return record ? decodeJson<AlertBook>(record.value) : emptyBook;
}

/** False when another machine has changed it meanwhile: that one leads now. */
export async function writeAlertBook(store: ClusterStore, book: AlertBook, signal: AbortSignal): Promise<boolean> {
  const record = store.get(key);
  const value = Buffer.from(JSON.stringify(book));
  if (record && value.equals(record.value)) return true;
  const conditions = [{ key, modRevision: record?.modRevision ?? 0 }];
  return (await store.write({ conditions, operations: [{ type: 'put', key, value }] }, signal)).ok;
}
