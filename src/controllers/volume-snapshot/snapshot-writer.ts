/** Writes the finalizers and the status of VolumeSnapshots, with their Events. */

import type { Clock } from '../../lib/time/clock.ts';
import type { Client } from '../../machinery/client/client.ts';
import type { EventRecorder } from '../../machinery/client/events.ts';
import { ifFound } from '../../machinery/values/status.ts';
import * as s from '../../machinery/volumes/snapshots.ts';
import { sameStatus } from '../same.ts';
import { withoutFinalizer } from '../storage-protection/plan.ts';
import { boundFinalizer, upstreamFinalizer } from './source.ts';

export class SnapshotWriter {
  readonly #client: Client;
  readonly #clock: Clock;
  readonly #recorder: EventRecorder;

  constructor(client: Client, clock: Clock, recorder: EventRecorder) {
    this.#client = client;
    this.#clock = clock;
    this.#recorder = recorder;
  }

  async refuse(snapshot: s.VolumeSnapshot, reason: string, message: string, signal: AbortSignal): Promise<void> {
    if (snapshot.status?.error?.message === message) return;
    this.#recorder.record(snapshot, 'Warning', reason, message);
    const error = { message, time: new Date(this.#clock.wallMs()).toISOString() };
    await this.#writeStatus(snapshot, { ...snapshot.status, readyToUse: false, error }, signal);
  }

  wait(snapshot: s.VolumeSnapshot): void {
    this.#recorder.record(snapshot, 'Warning', 'SnapshotDeletePending', 'Snapshot is being used to restore a PVC');
  }

  async protect(snapshot: s.VolumeSnapshot, signal: AbortSignal): Promise<void> {
    const finalizers = [...(snapshot.metadata.finalizers ?? []), boundFinalizer];
    await this.#write({ ...snapshot, metadata: { ...snapshot.metadata, finalizers } }, signal);
  }

  /** The upstream controller may have been removed since it added its finalizer. */
  async release(snapshot: s.VolumeSnapshot, signal: AbortSignal): Promise<void> {
    await ifFound(this.#write(withoutFinalizer(withoutFinalizer(snapshot, boundFinalizer), upstreamFinalizer), signal));
  }

  async nameClass(snapshot: s.VolumeSnapshot, volumeSnapshotClassName: string, signal: AbortSignal): Promise<void> {
    await this.#write({ ...snapshot, spec: { ...snapshot.spec, volumeSnapshotClassName } }, signal);
  }

  async report(snapshot: s.VolumeSnapshot, status: s.VolumeSnapshot['status'], signal: AbortSignal): Promise<void> {
    if (sameStatus(status, snapshot.status)) return;
    await this.#writeStatus(snapshot, status, signal);
    if (!status?.readyToUse || snapshot.status?.readyToUse) return;
    const { namespace, name } = snapshot.metadata;
    this.#recorder.record(snapshot, 'Normal', 'SnapshotReady', `Snapshot ${namespace}/${name} is ready to use.`);
  }

  #write(next: s.VolumeSnapshot, signal: AbortSignal, more: { subresource?: string } = {}) {
    return this.#client.update(s.volumeSnapshots, next, { namespace: next.metadata.namespace ?? '', signal, ...more });
  }

  #writeStatus(snapshot: s.VolumeSnapshot, status: s.VolumeSnapshot['status'], signal: AbortSignal) {
    return this.#write({ ...snapshot, ...(status ? { status } : {}) }, signal, { subresource: 'status' });
  }
}
