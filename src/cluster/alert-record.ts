/** The alerts are replicated, so that a new leader neither repeats nor forgets them. */
import { areaOf } from '../machinery/diagnosis/problems.ts';
import { jsonWithKeys, TypedRecord } from '../records/record.ts';
import { alertRecordCodec } from '../rpc/codecs.ts';
import type { AlertRecord } from '../rpc/messages/alerts.ts';
import type { ClusterStore, StoreReader } from '../store/types.ts';

export const alertRecord = new TypedRecord<AlertRecord>('/kontiki/alerts', jsonWithKeys(alertRecordCodec));

/** The IDs of these areas are stored with a prefix. Receivers know an alert by a hash of that form. */
const prefixedAreas = ['routes', 'failing-requests'];
const storedPrefix = 'workloads/';

export const storedId = (id: string): string => (prefixedAreas.includes(areaOf(id)) ? storedPrefix + id : id);

function problemId(stored: string): string {
  const id = stored.slice(storedPrefix.length);
  return storedId(id) === stored ? id : stored;
}

function withIds(given: AlertRecord, idOf: (id: string) => string): AlertRecord {
  const renamed = <T extends { id: string }>(one: T) => ({ ...one, id: idOf(one.id) });
  return { ...given, alerts: given.alerts.map(renamed), ...(given.waiting && { waiting: given.waiting.map(renamed) }) };
}

export const alertsIn = (store: StoreReader): AlertRecord =>
  withIds(alertRecord.get(store) ?? { alerts: [], receivers: [], by: '' }, problemId);

/** Of two nodes, the alert may name the wrong one. So it counts for all. */
export const hasWrongClock = (store: StoreReader): boolean =>
  alertRecord.get(store)?.alerts.some(({ name, endedMs }) => name === 'ClockWrong' && endedMs === undefined) ?? false;

/** False if another node has changed the record meanwhile, and so is the leader now. */
export async function writeAlerts(store: ClusterStore, alerts: AlertRecord, signal: AbortSignal): Promise<boolean> {
  const { value, unchanged } = alertRecord.read(store);
  const stored = withIds(alerts, storedId);
  if (JSON.stringify(value) === JSON.stringify(stored)) return true;
  return (await store.write({ conditions: [unchanged], operations: [alertRecord.put(stored)] }, signal)).ok;
}
