/**
 * Reads volumes as of one moment while pods write to them, without a second copy (docs/adr/0065-volume-backups.md). It sends the
 * used data while writes are tracked, and then freezes all volumes just long enough to collect the last of those writes.
 */
import type { VolumeSink } from '../../backup/volumes/extents.ts';
import { CaptureError } from './errors.ts';
import { Freezer } from './freezer.ts';
import type { SpoolSpace } from './spool.ts';
import { restless, VolumeReader, type VolumeReaderOptions, type VolumeSource } from './volume-reader.ts';

export interface CaptureOptions {
  /** For all volumes together. */
  spool: SpoolSpace;
  /** `volume` is an index. */
  onProgress?: (volume: number, doneBytes: number, totalBytes: number) => void;
  /** Resolves when no other capture has its turn. A freeze would have to wait for their freezes, and for changes of their traces. */
  takeTurn?: () => Promise<Disposable>;
}

export interface Captured {
  /** The moment (wall time). */
  savedMs: number;
  /** The size of each volume. */
  sizes: number[];
  /** The longest pause of writes. */
  pauseMs: number;
  spooledBytes: number;
  /** Why writes were not tracked, so that the pause grew with the data. */
  untracked?: string;
  /** Why earlier attempts were discarded. */
  retries: string[];
}

/** Then the capture fails. */
const attemptsMax = 5;
/** Then the remaining attempts do without tracking. */
const trackingFailuresMax = 2;
/** The freeze has to do about as much as the round before it. After `roundsMax` slower rounds, it begins anyway. */
const shortRoundMs = 100;
const roundsMax = 8;
/** How long to look for a moment without writes to a raw block volume. Then the attempt fails. */
const settleMsMax = 500;

/** If it rejects, what the sinks have received is not a valid image. */
export async function capture(
  volumes: readonly (VolumeSource & { sink: VolumeSink })[],
  options: CaptureOptions,
): Promise<Captured> {
  const spool = { ...options.spool, bytesMax: Math.floor(options.spool.bytesMax / volumes.length) };
  const readerOptions = volumes.map(
    (volume, index): VolumeReaderOptions => ({
      ...volume,
      spool,
      sent: new Map(),
      onProgress: (doneBytes, totalBytes) => options.onProgress?.(index, doneBytes, totalBytes),
    }),
  );

  const failures: CaptureError[] = [];
  for (;;) {
    const resources = new AsyncDisposableStack();
    await using _ = { [Symbol.asyncDispose]: () => inTurn(options, () => resources.disposeAsync()) };
    const readers = readerOptions.map((each) => resources.use(new VolumeReader(each)));
    const refusal = failures.filter(({ code }) => code === 'Tracking')[trackingFailuresMax - 1]?.message;
    await inTurn(options, async () => {
      for (const reader of readers) await reader.startTracking(refusal);
    });

    const moment = await attempt(readers, options).catch((error: unknown) => {
      if (!(error instanceof CaptureError) || failures.length + 1 === attemptsMax) throw error;
      failures.push(error);
    });
    if (!moment) continue;

    for (const reader of readers) await reader.sendRest();
    return {
      ...moment,
      sizes: readers.map(({ bytes }) => bytes),
      spooledBytes: readers.reduce((sum, { spooledBytes }) => sum + spooledBytes, 0),
      untracked: readers.find(({ untracked }) => untracked)?.untracked,
      retries: failures.map(({ message }) => message),
    };
  }
}

async function inTurn(options: CaptureOptions, work: () => Promise<void>): Promise<void> {
  using _ = await options.takeTurn?.();
  await work();
}

async function attempt(
  readers: readonly VolumeReader[],
  options: CaptureOptions,
): Promise<Pick<Captured, 'savedMs' | 'pauseMs'>> {
  const firstPauseMs = await begin(readers, options);
  for (const reader of readers) await reader.sendChunks();
  const { savedMs, pauseMs } = await finish(readers, options);
  return { savedMs, pauseMs: Math.max(firstPauseMs, pauseMs) };
}

/** A freeze empties the journals, so that the bitmaps on disk show all used blocks. */
async function begin(readers: readonly VolumeReader[], options: CaptureOptions): Promise<number> {
  await using freezer = new Freezer();
  await freezer.lock(readers.flatMap(({ mounted }) => mounted ?? []));
  using _ = await options.takeTurn?.();
  await repeatUntilShort(() => freezer.sync());
  return await freezer.during(async () => {
    await Promise.all(readers.map((reader) => reader.begin()));
  });
}

async function finish(readers: readonly VolumeReader[], options: CaptureOptions): Promise<Pick<Captured, 'savedMs' | 'pauseMs'>> {
  // The lock also keeps a thin volume from getting more space, so the long rounds come before it.
  await repeatUntilShort(() => spoolWrites(readers));

  await using freezer = new Freezer();
  await freezer.lock(readers.flatMap(({ mounted }) => mounted ?? []));
  using _ = await options.takeTurn?.();
  await repeatUntilShort(() => freezer.sync().then(() => spoolWrites(readers)));

  let savedMs = 0;
  const pauseMs = await freezer.during(async () => {
    savedMs = Date.now();
    for (const reader of readers) await reader.findUntrackedWrites();
    await settle(readers);

    const unstoppable = readers.filter(({ isUnstoppable }) => isUnstoppable);
    for (const reader of readers) reader.verify(reader.isUnstoppable && unstoppable.length === 1);
  });
  for (const reader of readers) reader.verifyTracing();
  return { savedMs, pauseMs };
}

/**
 * Raw block volumes cannot be frozen. But after a round in which no write completed, the copies hold all acknowledged writes, and
 * perhaps parts of those in flight, as after a power failure.
 */
async function settle(readers: readonly VolumeReader[]): Promise<void> {
  await spoolWrites(readers);
  const endMs = performance.now() + settleMsMax;
  while ((await spoolWrites(readers)) > 0) if (performance.now() > endMs) throw restless();
}

async function spoolWrites(readers: readonly VolumeReader[]): Promise<number> {
  let bytes = 0;
  for (const reader of readers) bytes += await reader.spoolWrites();
  return bytes;
}

async function repeatUntilShort(round: () => Promise<unknown>): Promise<void> {
  for (let count = 0; count < roundsMax; count++) {
    const startMs = performance.now();
    await round();
    if (performance.now() - startMs < shortRoundMs) return;
  }
}
