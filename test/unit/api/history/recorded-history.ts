/** The history of an in-memory store. */

import { Archive } from '../../../../src/history/archive.ts';
import { HistoryReader } from '../../../../src/history/reader.ts';
import { Recorder } from '../../../../src/history/recorder.ts';
import type { HistorySource } from '../../../../src/history/source.ts';
import { MemoryDirectory } from '../../history/memory-directory.ts';
import type { MemoryCluster } from '../memory-cluster.ts';

export async function recordedHistory(store: MemoryCluster): Promise<HistorySource> {
  const archive = await Archive.open(new MemoryDirectory());
  const recorder = new Recorder({ store: store.inner, archive, wallMs: Date.now }, []);
  await recorder.flush();
  const reader = new HistoryReader(archive, () => recorder.recent);
  return {
    momentAt: (atMs) => reader.momentAt(atMs),
    timeOf: (revision) => reader.timeOf(revision),
    truncatedUntilMs: () => reader.truncatedUntilMs,
    extent: () => reader.extent(),
    latest: (wanted) => reader.latest(wanted),
    stateAt: (revision) => reader.stateAt(revision),
    versionsOf: (key, sinceMs) => reader.versionsOf(key, sinceMs),
    changesSince: (sinceMs) => reader.changesSince(sinceMs),
  };
}
