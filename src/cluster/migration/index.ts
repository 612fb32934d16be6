/** The migration of the cluster's store: each leader runs it, so it also follows each restore. */
import type { Api } from '../../api/types.ts';
import type { SettingsRecord } from '../../records/cluster-records.ts';
import { alertRecord } from '../alert-record.ts';
import { type PartContext, Reconciler, records } from '../part.ts';
import type { Encryption } from '../state/encryption.ts';
import { migrate } from './leader.ts';

const retryMs = 10_000;
const intervalMs = 86_400_000;

export function migrationPart(node: PartContext & { encryption: Encryption; settings: SettingsRecord; api: Api }): void {
  const { encryption, settings, api, clock, logger } = node;
  const { store } = encryption;
  const options = { store, clusterId: settings.clusterId, kinds: () => api.kinds(), clock, logger };
  node.whileLeading(() => {
    let isDone = false;
    const migration = new Reconciler({
      name: 'the migration of the store',
      clock,
      logger,
      intervalMs: () => (isDone ? intervalMs : retryMs),
      // A round of alerts that began earlier writes the old form back.
      watch: [records(store.local, alertRecord.key)],
      async reconcile(signal) {
        isDone = false;
        await migrate(options, signal);
        isDone = true;
      },
      failure: 'failed to migrate the store; retrying',
    });
    return [migration];
  });
}
