/**
 * Migrates the cluster's store. Each record is rewritten by its own compare-and-swap, and none is deleted. So the migration may
 * stop at any point, run twice, or race with other writers. Nothing waits for it: an unmigrated record must do no harm.
 */
import { prefixOf } from '../../api/objects/stored-objects.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { type Clock, delay } from '../../lib/time/clock.ts';
import type { KindDefinition } from '../../machinery/resources/kind.ts';
import { schema } from '../../machinery/schemas/schemas.ts';
import { tokenRecords } from '../../records/cluster-records.ts';
import { type Codec, TypedRecord } from '../../records/record.ts';
import type { ClusterStore } from '../../store/types.ts';
import { alertRecord } from '../alert-record.ts';
import { currentAlerts, currentObject, currentToken } from './old-forms.ts';

/** The thread yields after this many objects. */
const objectsAtOnce = 50;

/** The cluster whose API objects are all migrated. A restore gives the cluster a new ID, so they are read again after each. */
export const migratedRecord = new TypedRecord<{ clusterId: string }>('/kontiki/migrated');

const bytes: Codec<Uint8Array> = { decode: ({ value }) => value, encode: (value) => value };

export interface MigrationOptions {
  /** It must decrypt. */
  store: ClusterStore;
  clusterId: string;
  kinds: () => readonly KindDefinition[];
  clock: Clock;
  logger: Logger;
}

export async function migrate(options: MigrationOptions, signal: AbortSignal): Promise<void> {
  const { store, clusterId, kinds, logger } = options;
  await store.barrier(signal);
  await alertRecord.update(store, currentAlerts, signal);
  for (const { id } of tokenRecords.list(store)) await tokenRecords.at(id).update(store, currentToken, signal);
  if (migratedRecord.get(store)?.clusterId === clusterId) return;

  let rewritten = 0;
  // Custom resources have no Go types.
  for (const kind of kinds()) if (schema(kind.versions[0].schema)) rewritten += await migrateObjects(options, kind, signal);
  await migratedRecord.write(store, { clusterId }, signal);
  if (rewritten > 0) logger.info({ code: 'StoreMigrated', rewritten }, 'migrated objects that an earlier release has stored');
}

/** Returns how many it has rewritten. */
async function migrateObjects({ store, clock }: MigrationOptions, kind: KindDefinition, signal: AbortSignal): Promise<number> {
  let rewritten = 0;
  for (let startAfter: string | undefined; ;) {
    const { records, remaining } = store.list(prefixOf(kind), { startAfter, limit: objectsAtOnce });
    for (const { key } of records) {
      if (await new TypedRecord(key, bytes).update(store, (stored) => currentObject(kind, stored), signal)) rewritten++;
    }
    if (remaining === 0) return rewritten;

    startAfter = records.at(-1)?.key;
    await delay(clock, 1, signal);
  }
}
