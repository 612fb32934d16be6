/**
 * Keeps the cluster keys on this machine's disk: the one that the state names now, and the next one, of which it tells the leader. A machine that
 * was away while the key was replaced gets it here, without a restart.
 */

import type { ClusterKeyFile } from '../../../data-dir/cluster-key-file.ts';
import type { Clock } from '../../../lib/clock.ts';
import type { Logger } from '../../../lib/logger.ts';
import { NodeError } from '../../../lib/node-error.ts';
import { RepeatingTask } from '../../../lib/repeating-task.ts';
import { followRecords } from '../../../records/followed-records.ts';
import { decodeKeys, encryptionKeysKey } from '../../../store/index.ts';
import type { ClusterStore } from '../../../store/types.ts';
import { askForClusterKey } from '../../membership/entering/cluster-key.ts';
import type { AskPeer } from '../../membership/questions.ts';
import { rotationIn, rotationKey, storedKeyPrefix, storedKeysIn } from './record.ts';

/** Changes of the records start a look at once. */
const lookMs = 60_000;
const retryMs = 500;

export interface ClusterKeyKeeperOptions {
  keys: ClusterKeyFile;
  /** The store, without encryption. */
  store: ClusterStore;
  ownId: string;
  ask: AskPeer;
  clock: Clock;
  logger: Logger;
}

export class ClusterKeyKeeper {
  readonly #options: ClusterKeyKeeperOptions;
  readonly #task: RepeatingTask;
  #stopFollowing = () => {};
  #isBehind = false;

  constructor(options: ClusterKeyKeeperOptions) {
    const { clock, logger } = options;
    this.#options = options;
    this.#task = new RepeatingTask({
      clock,
      intervalMs: () => (this.#isBehind ? retryMs : lookMs),
      run: (signal) => this.#look(signal),
      onError: (error) => logger.warn({ error }, 'this node does not have the cluster key yet; retrying'),
    });
  }

  start(): void {
    const onChange = () => this.#task.now();
    this.#stopFollowing = followRecords(this.#options.store.local, [encryptionKeysKey, rotationKey], onChange);
    this.#task.start();
  }

  async stop(): Promise<void> {
    this.#stopFollowing();
    await this.#task.stop();
  }

  async #look(signal: AbortSignal): Promise<void> {
    const { keys, store, ownId } = this.#options;
    this.#isBehind = true;
    const record = store.local.get(encryptionKeysKey);
    if (record) {
      const { clusterKey } = decodeKeys(record.value);
      await this.#get(clusterKey);
      keys.use(clusterKey);
    }
    const next = rotationIn(store.local)?.record.clusterKey;
    if (next !== undefined) {
      await this.#get(next);
      if (storedKeysIn(store.local).get(ownId) !== next) {
        const operations = [{ type: 'put' as const, key: `${storedKeyPrefix}${ownId}`, value: Buffer.from(next) }];
        await store.write({ conditions: [], operations }, signal);
      }
    }
    this.#isBehind = false;
  }

  /** When it resolves, the key is on this machine's disk. */
  async #get(name: string): Promise<void> {
    const { keys } = this.#options;
    if (keys.find(name)) return;
    keys.add(await askForClusterKey({ ...this.#options, file: keys.path }, name));
    if (!keys.find(name)) throw new NodeError('ClusterKeyMissing', `no other node has provided cluster key ${name} yet`);
  }
}
