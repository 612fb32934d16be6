/** The alerts are replicated, so that a new leader neither repeats nor forgets them. */
import { jsonWithKeys, TypedRecord } from '../records/record.ts';
import { alertRecordCodec } from '../rpc/codecs.ts';
import type { AlertRecord } from '../rpc/messages/alerts.ts';
import type { ClusterStore, StoreReader } from '../store/types.ts';

const record = new TypedRecord<AlertRecord>('/kontiki/alerts', jsonWithKeys(alertRecordCodec));

export const alertsIn = (store: StoreReader): AlertRecord => record.get(store) ?? { alerts: [], receivers: [], by: '' };

/** Of two nodes, the alert may name the wrong one. So it counts for all. */
export const hasWrongClock = (store: StoreReader): boolean =>
  alertsIn(store).alerts.some(({ name, endedMs }) => name === 'ClockWrong' && endedMs === undefined);

/** False if another node has changed the record meanwhile, and so is the leader now. */
export async function writeAlerts(store: ClusterStore, alerts: AlertRecord, signal: AbortSignal): Promise<boolean> {
  const { value, unchanged } = record.read(store);
  if (JSON.stringify(value) === JSON.stringify(alerts)) return true;
  return (await store.write({ conditions: [unchanged], operations: [record.put(alerts)] }, signal)).ok;
}
