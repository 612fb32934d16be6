/** This node's side of volume moves, as source and as target: see src/machinery/volumes/moving.ts. */

import type { FileHandle } from 'node:fs/promises';
import { buffer, text } from 'node:stream/consumers';
import { writeAll } from '../../lib/files/file-bytes.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { Client } from '../../machinery/client/client.ts';
import type { Informer } from '../../machinery/client/informer.ts';
import { WorkQueue } from '../../machinery/client/work-queue.ts';
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import { nodes, persistentVolumes } from '../../machinery/resources/resources.ts';
import { ifFound, notFound, unless } from '../../machinery/values/status.ts';
import { isProvisioned, localSize, localVolumeOf } from '../../machinery/volumes/local.ts';
import { isMissing } from '../../machinery/volumes/lost.ts';
import { type Move, moveOf, moveStep, noMove } from '../../machinery/volumes/moving.ts';
import { isDeleted } from '../../machinery/volumes/trash.ts';
import { isStorageError, StorageError } from '../errors.ts';
import { blockBytes, differences, digestsOf, readBlocks } from './blocks.ts';
import type { DiskCopies } from './disk-copies.ts';
import type { ReadFromNode } from './node-queries.ts';
import { fullDisk } from './volume-files.ts';

export interface VolumeMovesOptions {
  copies: DiskCopies;
  /** Whether this node's disk has the volume. */
  has: (handle: string) => Promise<boolean>;
  nodeName: string;
  client: Client;
  volumes: Informer<PersistentVolume>;
  read: ReadFromNode;
  /** Records a warning on the volume's PVC. */
  warn: (volume: PersistentVolume, reason: string, message: string) => void;
  /** Annotates the PersistentVolume; null removes an annotation. */
  annotate: (volume: PersistentVolume, annotations: Record<string, string | null>) => Promise<void>;
  clock: Clock;
  logger: Logger;
}

/** While pods use the volume, pre-copy rounds repeat until this few blocks differ, or up to the round limit. */
const blocksLeftMax = 32;
const roundsMax = 5;
const restRetryMs = 300;
/** The limit on concurrent moves to this node. */
const movesAtOnce = 2;

function isAtStep(volume: PersistentVolume, { to, step }: Move): boolean {
  const move = moveOf(volume);
  return move?.to === to && move.step === step;
}

export class VolumeMoves {
  readonly #options: VolumeMovesOptions;
  readonly #queue: WorkQueue;
  /** Cancels the running copies, by the names of their volumes. */
  readonly #copying = new Map<string, AbortController>();

  constructor(options: VolumeMovesOptions) {
    const { clock, logger, volumes } = options;
    this.#options = options;
    this.#queue = new WorkQueue({ name: 'volume moves', clock, logger });
    volumes.onChange(({ type, object }) => {
      const local = localVolumeOf(object);
      if (!local) return;
      if (type === 'deleted' || moveOf(object)?.to !== options.nodeName) this.#copying.get(object.metadata.name)?.abort();
      if (type !== 'deleted') this.#queue.add(object.metadata.name);
      else if (local.node !== options.nodeName && isDeleted(object)) {
        this.#dropDeleted(object).catch((error) => logger.warn({ error }, 'failed to remove the local copy of a deleted volume'));
      }
    });
  }

  /** Resolves after the signal was aborted. */
  run(signal: AbortSignal): Promise<void> {
    return this.#queue.run(movesAtOnce, (name) => this.#reconcile(name, signal), signal);
  }

  /** Serves a request of another node. StatusError 404 for a volume that is not here. */
  async open(name: string): Promise<FileHandle> {
    const { volumes, nodeName, copies } = this.#options;
    const volume = volumes.get(undefined, name);
    const local = volume && localVolumeOf(volume);
    if (local?.node !== nodeName) throw notFound(persistentVolumes, name);
    return copies.openVolume(local.handle);
  }

  /** Responds to a node that is about to delete its copy: whether the volume belongs to this node and is on its disk. */
  async isStored(name: string): Promise<boolean> {
    const { volumes, nodeName, has } = this.#options;
    const volume = volumes.get(undefined, name);
    const local = volume && localVolumeOf(volume);
    return local?.node === nodeName && has(local.handle);
  }

  /** Responds to a node that is about to replace or delete its copy. StatusError 404 for a volume that is not here. */
  async lineage(name: string): Promise<string | undefined> {
    const { volumes, copies } = this.#options;
    const volume = volumes.get(undefined, name);
    if (!volume || !(await this.isStored(name))) throw notFound(persistentVolumes, name);
    return copies.ensureLineage(localVolumeOf(volume)!.handle);
  }

  async #reconcile(name: string, signal: AbortSignal): Promise<void> {
    const { volumes, nodeName, copies, client, annotate, warn, has } = this.#options;
    const volume = volumes.get(undefined, name);
    const local = volume && localVolumeOf(volume);
    if (!local) return;
    const move = moveOf(volume);
    if (move?.to === nodeName) return this.#copyUntilCancelled(volume, move, signal);
    if (local.node !== nodeName) return this.#dropCopies(name, local.handle, signal);
    // It is adopted even if it is about to move again: the next node copies the volume itself.
    await copies.adopt(local.handle);
    if (move) {
      // A cluster restore may bring back a move that finished long ago. No pod could start while it waits.
      if (move.step !== 'verified' && isProvisioned(volume) && !(await has(local.handle))) {
        warn(volume, 'VolumeMoveFailed', `cannot move the volume: it is not on the disk of ${nodeName}`);
        return annotate(volume, noMove);
      }
      if (move.step !== 'copied') return;
      if (!(await copies.rest(local.handle))) return this.#queue.addAfter(name, restRetryMs);
      return annotate(volume, { [moveStep]: 'resting' });
    }
    if (!(await copies.isResting(local.handle))) return;
    // The informer cache may be stale.
    const now = await client.get(persistentVolumes, name, { signal });
    if (localVolumeOf(now)?.node === nodeName && !moveOf(now)) await copies.wake(local.handle);
  }

  /**
   * A restored PersistentVolume may name a node that no longer has the volume. So a complete copy is deleted only once that node
   * confirms it, and only if the volume descends from it.
   */
  async #dropCopies(name: string, handle: string, signal: AbortSignal): Promise<void> {
    const { nodeName, copies, client, read } = this.#options;
    if (!(await copies.hasCopy(handle))) return copies.dropUnfinished(handle);
    // The informer cache may be stale.
    const now = await client.get(persistentVolumes, name, { signal });
    const node = localVolumeOf(now)?.node;
    if (node === undefined || node === nodeName || moveOf(now)?.to === nodeName || isMissing(now)) return;
    const response = await buffer(await read(node, `/volumes/${name}/stored`, signal));
    // The queue retries with backoff.
    if (response.toString() !== 'true') throw new StorageError('Volume', `${node} does not have ${name}; keeping the local copy`);
    if (!(await copies.isAncestorOf(handle, await this.#lineageOn(node, name, signal)))) await copies.orphanCopies(handle);
    await copies.forget(handle, { type: 'superseded', by: `node ${node}` });
  }

  /** Undefined when that node has no lineage for the volume, or is no longer its node. */
  async #lineageOn(node: string, name: string, signal: AbortSignal): Promise<string | undefined> {
    const response = await unless(['NotFound', 'Forbidden'], this.#options.read(node, `/volumes/${name}/lineage`, signal));
    return response && (JSON.parse(await text(response)) as { lineage?: string }).lineage;
  }

  /** If the volume's node had lost it or was removed, nothing has reached the trash. A complete copy then stays as an orphan. */
  async #dropDeleted(volume: PersistentVolume): Promise<void> {
    const { copies, client } = this.#options;
    const { handle, node } = localVolumeOf(volume)!;
    await copies.dropUnfinished(handle);
    // A volume that was never bound cannot have moved, so its record is older than the copy.
    if (volume.status?.phase === 'Pending') return;
    if (!(await copies.hasCopy(handle)) || isMissing(volume) || !(await ifFound(client.get(nodes, node)))) return;
    await copies.forget(handle, { type: 'object-deleted', kind: 'PersistentVolume', name: volume.metadata.name });
  }

  /** A cancelled move must not keep waiting for its source, since other moves wait for its slot. */
  async #copyUntilCancelled(volume: PersistentVolume, move: Move, signal: AbortSignal): Promise<void> {
    const cancel = new AbortController();
    this.#copying.set(volume.metadata.name, cancel);
    try {
      await this.#copy(volume, move, AbortSignal.any([signal, cancel.signal]));
    } catch (error) {
      // The change that cancelled the move has queued the volume again.
      if (!cancel.signal.aborted) throw error;
    } finally {
      this.#copying.delete(volume.metadata.name);
    }
  }

  async #copy(volume: PersistentVolume, move: Move, signal: AbortSignal): Promise<void> {
    const { copies, annotate, warn, read, client } = this.#options;
    const { handle } = localVolumeOf(volume)!;
    if (move.step === 'copied' || move.step === 'verified') return;
    // The informer cache may be stale. A verified copy must stay complete, since the leader is about to make it the volume.
    if (!isAtStep(await client.get(persistentVolumes, volume.metadata.name, { signal }), move)) return;
    const isResting = move.step === 'resting';
    // Copying again makes a complete copy an unfinished one, so the source must still have the volume.
    if (await copies.hasCopy(handle))
      await buffer(await read(move.from, `/volumes/${volume.metadata.name}/blocks?from=0&count=1`, signal));
    const lineage = await this.#lineageOn(move.from, volume.metadata.name, signal);
    try {
      await copies.inherit(handle, lineage);
      const size = Number(volume.metadata.annotations?.[localSize]);
      await using file = await copies.openCopy(handle, size);
      if (isResting) await this.#finish(file, volume, move.from, signal);
      else await this.#preCopy(file, volume, move.from, signal);
    } catch (failure) {
      const error = fullDisk(failure);
      if (!isStorageError(error, 'Volume')) throw error;
      warn(volume, 'VolumeMoveFailed', `the volume stays on ${move.from}: ${error.message}`);
      return annotate(volume, noMove);
    }
    // The move may have been cancelled meanwhile.
    const now = this.#options.volumes.get(undefined, volume.metadata.name);
    if (!now || !isAtStep(now, move)) return;
    if (isResting) await copies.complete(handle);
    await annotate(now, { [moveStep]: isResting ? 'verified' : 'copied' });
  }

  async #preCopy(file: FileHandle, volume: PersistentVolume, from: string, signal: AbortSignal): Promise<void> {
    for (let round = 0; round < roundsMax; round++) {
      const { changed } = await this.#bringUpToDate(file, volume, from, signal);
      if (changed <= blocksLeftMax) return;
    }
  }

  /** The volume no longer changes on the source. */
  async #finish(file: FileHandle, volume: PersistentVolume, from: string, signal: AbortSignal): Promise<void> {
    const { theirs } = await this.#bringUpToDate(file, volume, from, signal);
    await file.sync();
    const ours = await buffer(digestsOf(file, signal));
    if (!ours.equals(theirs))
      throw new StorageError('CorruptState', `checksum mismatch in the copy of ${volume.metadata.name}; copying again`);
  }

  /** Returns the source's checksums and the number of blocks that differed. */
  async #bringUpToDate(file: FileHandle, volume: PersistentVolume, from: string, signal: AbortSignal) {
    const { read } = this.#options;
    const path = `/volumes/${volume.metadata.name}`;
    const [theirs, ours] = await Promise.all([
      buffer(await read(from, `${path}/digests`, signal)),
      buffer(digestsOf(file, signal)),
    ]);
    const runs = differences(theirs, ours);
    const changed = runs.reduce((sum, { count }) => sum + count, 0);
    // Blocks that already exist here are counted too, but they are few.
    await this.#options.copies.checkFreeSpace(changed * blockBytes);
    for (const { from: first, count } of runs) {
      let at = first * blockBytes;
      for await (const piece of await read(from, `${path}/blocks?from=${first}&count=${count}`, signal)) {
        await writeAll(file, piece, at);
        at += piece.length;
      }
    }
    return { theirs, changed };
  }
}

/** Serves `digests` of the whole volume, or the content of some `blocks`. Undefined for other requests. */
export function volumeResponse(file: FileHandle, what: string | undefined, query: URLSearchParams, signal: AbortSignal) {
  const [from, count] = [Number(query.get('from')), Number(query.get('count'))];
  if (what === 'digests') return digestsOf(file, signal);
  return what === 'blocks' && from >= 0 && count > 0 ? readBlocks(file, from, count) : undefined;
}
