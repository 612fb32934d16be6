/** The agent's access to the records of replicated volumes, and to the disks of the other nodes that they name. */

import type { Logger } from '../../../lib/logging/logger.ts';
import { type Clock, delay, timeoutSignal } from '../../../lib/time/clock.ts';
import type { Client } from '../../../machinery/client/client.ts';
import type { PersistentVolume } from '../../../machinery/kinds/kind-types.ts';
import { conditionOf } from '../../../machinery/objects/conditions.ts';
import { nodes, persistentVolumes } from '../../../machinery/resources/resources.ts';
import { ifFound, isReason } from '../../../machinery/values/status.ts';
import {
  type ReplicaRecord,
  type ReplicaRecordChange,
  replicaRecordOf,
  replicaRecordPatch,
} from '../../../machinery/volumes/replica-record.ts';
import { StorageError } from '../../errors.ts';
import type { ReplicaState } from '../protocol/history.ts';
import { changeRecord } from './record-change.ts';

export interface VolumeRecordsOptions {
  client: Client;
  /** Queries another node's agent for the on-disk state of its replica. */
  requestState(node: string, volume: string, signal: AbortSignal): Promise<ReplicaState | undefined>;
  clock: Clock;
  logger: Logger;
  signal: AbortSignal;
}

const retryMs = 1_000;
/** A pod's start waits this long at most for a node that is not known to be down. */
const surveyTimeoutMs = 3_000;

export class VolumeRecords {
  readonly #options: VolumeRecordsOptions;

  constructor(options: VolumeRecordsOptions) {
    this.#options = options;
  }

  /** Reads the volume from the API, since the informer cache may lag. */
  latest(name: string): Promise<PersistentVolume> {
    return this.#options.client.get(persistentVolumes, name, { signal: this.#options.signal });
  }

  async read(name: string): Promise<ReplicaRecord> {
    const record = replicaRecordOf(await this.latest(name));
    if (!record) throw new StorageError('Volume', `volume ${name} is not replicated`);
    return record;
  }

  /** See changeRecord. Rejects when the volume is gone. */
  change(name: string, change: ReplicaRecordChange): Promise<ReplicaRecord> {
    const { clock, signal } = this.#options;
    const replace = (before: ReplicaRecord, after: ReplicaRecord) => this.replace(name, before, after);
    const pause = async (error: unknown) => {
      if (isReason(error, 'NotFound')) throw error;
      await delay(clock, retryMs, signal);
    };
    return changeRecord({ read: () => this.read(name), replace, pause }, change);
  }

  /** False when the record is no longer `before`. */
  async replace(name: string, before: ReplicaRecord, after: ReplicaRecord): Promise<boolean> {
    try {
      await this.#options.client.patch(persistentVolumes, name, 'json', replicaRecordPatch(before, after), {
        subresource: 'status',
      });
      return true;
    } catch (error) {
      if (isReason(error, 'Invalid') || isReason(error, 'Conflict')) return false;
      throw error;
    }
  }

  /** With a `resourceVersion`, it rejects when the volume has changed since. */
  async annotate(
    { metadata: { name, uid } }: PersistentVolume,
    annotations: Record<string, string | null>,
    resourceVersion?: string,
  ): Promise<void> {
    const patch = { metadata: { uid, annotations, ...(resourceVersion && { resourceVersion }) } };
    await ifFound(this.#options.client.patch(persistentVolumes, name, 'merge', patch, { subresource: 'status' }));
  }

  /** The status of the node's Ready condition; undefined when the node is not in the cluster. */
  async readiness(name: string): Promise<string | undefined> {
    const node = await ifFound(this.#options.client.get(nodes, name, { signal: this.#options.signal }));
    return node && (conditionOf(node, 'Ready')?.status ?? 'Unknown');
  }

  /** The replica states of these nodes, omitting nodes that are down or do not respond. */
  async survey(name: string, others: readonly string[]): Promise<Map<string, ReplicaState | undefined>> {
    const { requestState, logger, signal } = this.#options;
    const found = new Map<string, ReplicaState | undefined>();
    const request = async (node: string) => {
      if (((await this.readiness(node)) ?? 'Unknown') === 'Unknown') return;
      try {
        found.set(node, await requestState(node, name, timeoutSignal(this.#options.clock, surveyTimeoutMs, signal)));
      } catch (error) {
        logger.debug({ volume: name, node, error }, 'failed to get replica state from a node');
      }
    };
    await Promise.all(others.map(request));
    return found;
  }
}
