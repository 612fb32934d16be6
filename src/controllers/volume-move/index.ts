/**
 * Moves `local` volumes to another node: evicts their pods when the copy is nearly complete, and switches the volume over when it
 * is. See src/machinery/volumes/moving.ts. Replicated volumes are moved by volume-copies.
 */

import type { PersistentVolume } from '../../machinery/kind-types.ts';
import * as r from '../../machinery/resources.ts';
import { onNode } from '../../machinery/volumes/local.ts';
import { moveOf, moveStep, moveTarget } from '../../machinery/volumes/moving.ts';
import { replicaRecordOf } from '../../machinery/volumes/replica-record.ts';
import type { Controller, ControllerContext } from '../context.ts';
import { objectController } from '../queue-controller.ts';
import { VolumeUsers } from './volume-users.ts';

/** Poll interval for pods that cannot be evicted yet, and for nodes that may be lost. */
const pollIntervalMs = 1_000;
const isMoving = (volume: PersistentVolume) => volume.metadata.annotations?.[moveTarget] && !replicaRecordOf(volume);

export function volumeMoveController(context: ControllerContext): Controller {
  const { client } = context;
  const users = new VolumeUsers(context, context.recorder('volume-move'));
  const controller = objectController(context, r.persistentVolumes, {
    name: 'volume-move',
    wants: isMoving,
    concurrency: 1,
    reconcile,
  });

  async function reconcile(volume: PersistentVolume, signal: AbortSignal, key: string): Promise<void> {
    if (!isMoving(volume)) return;
    const move = moveOf(volume);
    if (!move) return write(volume, {}, signal);
    if (move.step === 'verified') {
      await write(volume, { nodeAffinity: onNode(move.to) }, signal);
      return users.report(volume, 'Normal', 'VolumeMoved', `The volume was moved from node ${move.from} to ${move.to}`);
    }
    const pods = users.of(volume);
    const obstacle = users.obstacle(pods, move.to, move.step === 'copying');
    if (obstacle) {
      await write(volume, {}, signal);
      return users.report(volume, 'Warning', 'VolumeMoveFailed', `The volume stays on node ${move.from}: ${obstacle}`);
    }
    if (move.step === 'copied') for (const pod of pods) await users.evict(volume, pod, move, signal);
    controller.queue.addAfter(key, pollIntervalMs);
  }

  /** Ends the move. A conflict means that another step was taken, which the next reconcile sees. */
  async function write(volume: PersistentVolume, spec: Partial<PersistentVolume['spec']>, signal: AbortSignal): Promise<void> {
    const { [moveTarget]: _target, [moveStep]: _step, ...annotations } = volume.metadata.annotations ?? {};
    const next = { ...volume, metadata: { ...volume.metadata, annotations }, spec: { ...volume.spec, ...spec } };
    await client.update(r.persistentVolumes, next, { signal });
  }

  return controller;
}
