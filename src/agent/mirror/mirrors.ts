/**
 * What the agent does for mirrored volumes: has a process keep their copies, begins a term when somebody needs a volume here, and carries the
 * wishes of the process to the cluster. See README.md.
 */
import { type FileHandle, open, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { type Clock, delay } from '../../lib/clock.ts';
import { errorCode } from '../../lib/errors.ts';
import { InTurn } from '../../lib/in-turn.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Client } from '../../machinery/client/client.ts';
import type { Informer } from '../../machinery/client/informer.ts';
import type { PersistentVolume } from '../../machinery/kind-types.ts';
import { nodes, persistentVolumes } from '../../machinery/resources.ts';
import { isReason, notFound } from '../../machinery/status.ts';
import type { Pod } from '../../machinery/types.ts';
import { type Copies, type CopiesChange, copiesOf, copiesPatch, holdersOf } from '../../machinery/volumes/copies.ts';
import { isMade, localVolumeOf, volumeFileName } from '../../machinery/volumes/local.ts';
import { copyProgress, progressOf } from '../../machinery/volumes/mirrored.ts';
import { claimNamesOf } from '../../machinery/volumes/pod-claims.ts';
import { AgentError } from '../errors.ts';
import type { MirrorProcess } from './mirror-process.ts';
import type { AgentCalls, Way } from './process-calls.ts';
import { changeRecord } from './record-change.ts';
import type { CopyState } from './regions.ts';

export interface MirrorsOptions {
  nodeName: string;
  process: MirrorProcess;
  client: Client;
  /** Asks another machine's agent for its way: see `way`. */
  askWay(node: string, volume: string, term: number, signal: AbortSignal): Promise<Way>;
  /** Moves the file that a volume was made in, or has had until it was mirrored, to the copies. False while it is in use or not there. */
  takeFile(handle: string): Promise<boolean>;
  clock: Clock;
  logger: Logger;
}

/** What did so has died, or the disk has lost writes. */
export type VolumeFailure = 'process' | 'disk';

const retryMs = 1_000;
/** How long the first user of a new volume waits for its second copy, and for a machine that gets it. */
const [secondCopyMs, placeMs] = [10_000, 1_000];
const lookMs = 50;
/** How often the progress of copies is told, and whether machines are back that need one. */
const tellMs = 5_000;
const [openRetryMs, openTriesMax] = [50, 100];

export class Mirrors {
  readonly #options: MirrorsOptions;
  readonly #turns = new InTurn();
  /** This machine wrote to the volume, and cannot go on: see VolumeFailure. */
  onLost: ((volume: PersistentVolume, failure: VolumeFailure) => void) | undefined;
  #volumes: Informer<PersistentVolume> | undefined;
  #signal: AbortSignal = new AbortController().signal;

  constructor(options: MirrorsOptions) {
    this.#options = options;
    options.process.answer({
      change: ({ file, change }) => this.#change(this.#nameOf(file), change),
      way: ({ file, machine, term }) => options.askWay(machine, this.#nameOf(file), term, this.#signal),
      log: ({ level, fields, message }) => options.logger[level](fields, message),
    } satisfies AgentCalls);
  }

  /** Follows the volumes. Resolves after the signal was aborted. */
  async start(volumes: Informer<PersistentVolume>, signal: AbortSignal): Promise<void> {
    this.#volumes = volumes;
    this.#signal = signal;
    const look = (volume: PersistentVolume, isDeleted: boolean) => {
      if (copiesOf(volume) === undefined) return;
      this.#follow(volume, isDeleted).catch((error) => {
        if (!signal.aborted)
          this.#options.logger.warn({ volume: volume.metadata.name, error }, 'a mirrored volume could not be followed');
      });
    };
    volumes.onChange(({ type, object }) => look(object, type === 'deleted'));
    const lookAtAll = () => {
      for (const volume of volumes.list()) look(volume, false);
    };
    this.#options.process.onEnd = () => signal.aborted || lookAtAll();
    while (!signal.aborted) {
      await delay(this.#options.clock, tellMs, signal).catch(() => undefined);
      if (signal.aborted) return;
      lookAtAll();
      await this.#tellProgress().catch((error) =>
        this.#options.logger.debug({ error }, 'the progress of copies could not be told'),
      );
    }
  }

  /** Whether the pod has a volume that another machine may write to when this one is cut off. */
  isNeededBy(pod: Pod): boolean {
    const claims = claimNamesOf(pod);
    if (claims.length === 0) return false;
    return (this.#volumes?.list() ?? []).some(({ metadata, spec }) => {
      const { namespace, name = '' } = spec?.claimRef ?? {};
      if (namespace !== pod.metadata.namespace || !claims.includes(name)) return false;
      return copiesOf({ metadata } as PersistentVolume) !== undefined;
    });
  }

  /** Where this machine's copy is, for reading. Undefined for volumes that are not mirrored. */
  copyFile(handle: string): string | undefined {
    return this.#mirrored(handle) && join(this.#options.process.folder, volumeFileName(handle));
  }

  /**
   * Runs `work` while a mirrored volume is in its place on this machine. Afterwards it stays there as long as somebody has it open. Other
   * volumes always are. AgentError 'Volume' when this machine may not write to it now.
   */
  async using<T>(handle: string, work: () => Promise<T>): Promise<T> {
    const known = this.#mirrored(handle);
    if (!known) return work();
    const file = await this.#turns.run(handle, () => this.#open(known.metadata.name, handle));
    try {
      await this.#secondCopy(known.metadata.name);
      return await work();
    } finally {
      await file.close();
    }
  }

  /** A new volume is on two machines before anybody writes to it, unless the cluster has no place for the second copy. */
  async #secondCopy(name: string): Promise<void> {
    const { clock } = this.#options;
    const sinceMs = clock.monotonicMs();
    for (;;) {
      const volume = this.#volumes?.get(undefined, name);
      const { term, wanted, current, behind } = (volume && copiesOf(volume)) ?? { term: 0, wanted: 1, current: [], behind: {} };
      if (term > 1 || wanted < 2 || current.length > 1) return;
      const patienceMs = Object.keys(behind).length > 0 ? secondCopyMs : placeMs;
      if (clock.monotonicMs() - sinceMs > patienceMs) return;
      await delay(clock, lookMs, this.#signal);
    }
  }

  /** Whether this machine has a copy, or the file of which it will be made. Undefined for other volumes. */
  async has(handle: string): Promise<boolean | undefined> {
    const volume = this.#mirrored(handle);
    if (!volume) return undefined;
    const { process } = this.#options;
    // Nothing else happens to the volume while the one becomes the other.
    return this.#turns.run(handle, async () => {
      if (await this.#hasFile(handle)) return true;
      const state = process.hasCopies ? await process.call('look', volumeFileName(handle)) : undefined;
      const copies = copiesOf(volume)!;
      return state !== undefined && !isReplaced(state, copies) && !isOutdated(state, copies);
    });
  }

  /** The file of which its copies are made, or the volume in its place. An empty file covers that place. */
  async #hasFile(handle: string): Promise<boolean> {
    // Where its process has died, the place can answer nothing.
    const found = await stat(join(this.#options.process.places, volumeFileName(handle))).catch(() => undefined);
    return found !== undefined && found.size > 0;
  }

  /**
   * Takes this node's replica out of replication. `dispose` gets the path of its file, which may be missing, and moves or deletes it. False
   * while the replica is in use.
   */
  async remove(handle: string, dispose: (path: string) => Promise<void> = async () => {}): Promise<boolean> {
    const { process } = this.#options;
    const file = volumeFileName(handle);
    if (!process.hasCopies) return true;
    if (!(await process.call('rest', file))) return false;
    await dispose(join(process.folder, file));
    await process.call('forget', file);
    return true;
  }

  /** Nothing of a pod may wait for copies that this machine cannot reach: its volumes fail, and it can be stopped. */
  async fail(pod: Pod): Promise<void> {
    const { process } = this.#options;
    if (!process.hasCopies || !this.isNeededBy(pod)) return;
    for (const volume of this.#volumes?.list() ?? []) {
      const { namespace, name = '' } = volume.spec?.claimRef ?? {};
      if (!copiesOf(volume) || namespace !== pod.metadata.namespace || !claimNamesOf(pod).includes(name)) continue;
      await process.call('fail', volumeFileName(localVolumeOf(volume)!.handle));
    }
  }

  /** How the machine that writes to the volume in this term reaches this machine's copy. The API has checked that it does. */
  async way(name: string, term: number): Promise<Way> {
    const volume = this.#volumes?.get(undefined, name);
    const local = volume && localVolumeOf(volume);
    if (!local) throw notFound(persistentVolumes, name);
    return this.#options.process.way(volumeFileName(local.handle), term);
  }

  #mirrored(handle: string): PersistentVolume | undefined {
    return this.#volumes?.list().find((volume) => copiesOf(volume) && localVolumeOf(volume)?.handle === handle);
  }

  #nameOf(file: string): string {
    const found = this.#volumes?.list().find((volume) => {
      const handle = localVolumeOf(volume)?.handle;
      return handle !== undefined && volumeFileName(handle) === file;
    });
    if (!found) throw new AgentError('Volume', `no volume of the cluster has the file ${file}`);
    return found.metadata.name;
  }

  /** It may be taken from its place before it is open. Then there is no file, or the one that was covered by it. */
  async #open(name: string, handle: string): Promise<FileHandle> {
    const { process, clock } = this.#options;
    for (let left = openTriesMax; left > 0; left--) {
      await this.#place(name, handle);
      const file = await open(join(process.places, volumeFileName(handle))).catch(ifThere);
      if (file && (await file.stat()).dev !== (await stat(process.places)).dev) return file;
      await file?.close();
      await delay(clock, openRetryMs, this.#signal);
    }
    throw new AgentError('Volume', 'the volume is not in its place on this machine, though it was put there');
  }

  async #place(name: string, handle: string): Promise<void> {
    const { process, nodeName, takeFile } = this.#options;
    const file = volumeFileName(handle);
    if (await process.call('keep', file)) return;
    // A term that was over for this machine.
    if (!(await process.call('rest', file)))
      throw new AgentError('Volume', 'the volume is still in use by pods that were stopped');
    let state = await process.call('look', file);
    const before = await this.#read(name);
    const isNew = before.equal && before.current[0] === nodeName && (!state || isReplaced(state, before));
    if (isNew && (await this.#hasFile(handle))) {
      if (state) await process.call('forget', file);
      if (!(await takeFile(handle)))
        throw new AgentError('Volume', 'pods still use the volume as they did before it was mirrored');
      await process.call('adopt', { file, line: before.line, term: before.term });
      state = await process.call('look', file);
    }
    if (!before.current.includes(nodeName)) {
      throw new AgentError('Volume', `the copy of this machine lacks writes; ${before.current.join(' and ')} has them`);
    }
    if (!state || state.line > before.line || state.common === 0 || isOutdated(state, before)) {
      await this.#change(name, { type: 'lose', machine: nodeName, at: this.#now() });
      throw new AgentError('Volume', `the disk of ${nodeName} has lost its copy of the volume`);
    }
    const copies = await this.#change(name, { type: 'begin', machine: nodeName, at: this.#now() });
    if (copies.writer !== nodeName) {
      const where = copies.writer ? `is in use on node ${copies.writer}` : 'cannot be written here';
      throw new AgentError('Volume', `the volume ${where}`);
    }
    await process.call('serve', { file, copies });
  }

  async #follow(volume: PersistentVolume, isDeleted: boolean): Promise<void> {
    const { process, nodeName } = this.#options;
    const { name } = volume.metadata;
    const { handle } = localVolumeOf(volume)!;
    const file = volumeFileName(handle);
    const copies = copiesOf(volume)!;
    const isHolder = holdersOf(copies).includes(nodeName);
    const { behind, writer, term } = copies;
    const served = process.hasCopies ? await process.call('served', undefined) : [];
    if (served.some((each) => each.file === file && each.hasFailed)) {
      if (writer === nodeName) await this.#change(name, { type: 'fail', term });
      this.onLost?.(volume, 'disk');
    }
    // LocalVolumes decides what becomes of the replicas of a deleted volume.
    if (isDeleted) return;
    if (!isHolder) {
      if (!process.hasCopies) return;
      await this.#turns.run(handle, async () => {
        if (!(await process.call('look', file)) || (await this.#isHolder(name))) return;
        await this.remove(handle);
      });
      return;
    }
    if (process.hasCopies) await process.call('follow', { file, copies });
    if (writer === nodeName) {
      await this.#turns.run(handle, async () => {
        const served = process.hasCopies ? await process.call('served', undefined) : [];
        // A term may go on although nobody serves the volume here, as after a restart of the machine.
        if (served.some((each) => each.file === file)) return;
        await this.#change(name, { type: 'end', term, equal: false });
        this.onLost?.(volume, 'process');
      });
    }
    if (writer !== nodeName && copies.current.includes(nodeName) && isMade(volume) && !(await this.has(handle)))
      await this.#change(name, { type: 'lose', machine: nodeName, at: this.#now() });
    if (writer === undefined && copies.current[0] === nodeName && (await this.#canFill(Object.keys(behind))))
      await this.#turns.run(handle, () => this.#place(name, handle));
  }

  /** Copies are brought up to date also while no pod uses the volume. */
  async #canFill(machines: readonly string[]): Promise<boolean> {
    for (const machine of machines) {
      const node = await this.#options.client.get(nodes, machine).catch(() => undefined);
      if (node?.status?.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True')) return true;
    }
    return false;
  }

  async #isHolder(name: string): Promise<boolean> {
    try {
      return holdersOf(await this.#read(name)).includes(this.#options.nodeName);
    } catch (error) {
      if (isReason(error, 'NotFound')) return false;
      throw error;
    }
  }

  async #read(name: string): Promise<Copies> {
    const copies = copiesOf(await this.#options.client.get(persistentVolumes, name, { signal: this.#signal }));
    if (!copies) throw new AgentError('Volume', `the volume ${name} is not mirrored`);
    return copies;
  }

  #change(name: string, change: CopiesChange): Promise<Copies> {
    const { client, clock } = this.#options;
    return changeRecord(
      {
        read: () => this.#read(name),
        replace: async (before, after) => {
          try {
            await client.patch(persistentVolumes, name, 'json', copiesPatch(before, after), { subresource: 'status' });
            return true;
          } catch (error) {
            // Somebody else has changed it.
            if (isReason(error, 'Invalid') || isReason(error, 'Conflict')) return false;
            throw error;
          }
        },
        pause: () => delay(clock, retryMs, this.#signal),
      },
      change,
    );
  }

  async #tellProgress(): Promise<void> {
    const { process, client } = this.#options;
    if (!process.hasCopies) return;
    for (const { file, progress } of await process.call('served', undefined)) {
      const volume = this.#volumes?.get(undefined, this.#nameOf(file));
      if (!volume) continue;
      const text = Object.keys(progress).length > 0 ? JSON.stringify(progress) : null;
      if (text === null && Object.keys(progressOf(volume)).length === 0) continue;
      const patch = { metadata: { annotations: { [copyProgress]: text } } };
      await client.patch(persistentVolumes, volume.metadata.name, 'merge', patch, { subresource: 'status' });
    }
  }

  #now(): string {
    return new Date(this.#options.clock.wallMs()).toISOString();
  }
}

/** A person has given the volume another content, which is in a file on this machine: see `importedCopy`. */
const isReplaced = (state: CopyState, copies: Copies) => copies.equal === true && state.line < copies.line;

/**
 * The machine was put back to an earlier state, such as a snapshot of a virtual machine: each copy that is equal has seen the last term. Without
 * another one it is used all the same.
 */
const isOutdated = (state: CopyState, copies: Copies) =>
  copies.equal === true && state.term < copies.term && copies.current.length > 1;

function ifThere(error: unknown): undefined {
  if (errorCode(error) !== 'ENOENT') throw error;
}
