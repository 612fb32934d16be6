/**
 * Keeps the cluster keys on this node's disk: the current one, and the next one, which it reports to the leader. A node that was
 * down during a rotation gets the key here, without a restart.
 */

import type { ClusterKeyFile } from '../../data-dir/cluster-key-file.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { NodeError } from '../../lib/node-error.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { SendPeerRequest } from '../../rpc/peer-requests.ts';
import { decodeKeys, encryptionKeysKey } from '../../store/index.ts';
import type { ClusterStore } from '../../store/types.ts';
import { requestClusterKey } from '../membership/index.ts';
import { Reconciler, records } from '../part.ts';
import { rotationRecord, storedKeyRecords } from './record.ts';

const resyncMs = 60_000;
const retryMs = 500;

export interface ClusterKeySyncOptions {
  keys: ClusterKeyFile;
  /** The store, without encryption. */
  store: ClusterStore;
  ownId: string;
  sendRequest: SendPeerRequest;
  clock: Clock;
  logger: Logger;
}

export function clusterKeySync(options: ClusterKeySyncOptions): Reconciler {
  const { keys, store, ownId, clock, logger } = options;
  let isBehind = false;

  /** Resolves once the key is on this node's disk. */
  async function fetchKey(name: string): Promise<void> {
    if (keys.find(name)) return;
    keys.add(await requestClusterKey({ ...options, file: keys.path }, name));
    if (!keys.find(name)) throw new NodeError('ClusterKeyMissing', `no other node has provided cluster key ${name} yet`);
  }

  async function reconcile(signal: AbortSignal): Promise<void> {
    isBehind = true;
    const record = store.local.get(encryptionKeysKey);
    if (record) {
      const { clusterKey } = decodeKeys(record.value);
      await fetchKey(clusterKey);
      keys.use(clusterKey);
    }
    const next = rotationRecord.get(store.local)?.clusterKey;
    if (next !== undefined) {
      await fetchKey(next);
      const stored = storedKeyRecords.at(ownId);
      if (stored.get(store.local) !== next) await store.write({ conditions: [], operations: [stored.put(next)] }, signal);
    }
    isBehind = false;
  }

  return new Reconciler({
    name: 'the cluster key',
    clock,
    logger,
    intervalMs: () => (isBehind ? retryMs : resyncMs),
    watch: [records(store.local, encryptionKeysKey, rotationRecord.key)],
    reconcile,
    failure: 'this node does not have the cluster key yet; retrying',
  });
}
