/** Gives synchronous code the objects of release records. Large records are parsed in the parser thread, between two runs of that code. */
import { hash } from 'node:crypto';
import { inParserThread } from '../../lib/process/parser-thread.ts';
import type { HelmChart } from './helm-charts.ts';
import { packedRelease, type ReleaseRecord } from './helm-releases.ts';
import { type Outline, type Outlines, outlinesIn, releaseOutliner } from './release-outlines.ts';

export class RecordedObjects {
  /** By the hash of the record: those of this run, and of the one before. */
  #used = new Map<string, Outlines>();
  #known = new Map<string, Outlines>();
  #missing = new Map<string, string>();

  /** Undefined for a damaged record. The result is wrong if `endRun` then returns false. Throws ManifestLimitError. */
  of(chart: HelmChart, record: ReleaseRecord): Outline[] | undefined {
    const text = packedRelease(chart, record);
    const key = hash('sha256', text, 'base64');
    let outlines = this.#used.get(key) ?? this.#known.get(key);
    if (!outlines && releaseOutliner.isQuick({ text })) outlines = releaseOutliner.parse({ text });

    if (outlines) this.#used.set(key, outlines);
    else this.#missing.set(key, text);
    return outlines && outlinesIn(outlines, `the release record ${record.metadata.name}`);
  }

  /** Whether the run had all records that it asked for. If not, it parses them: discard the run's result, and run again. */
  async endRun(signal?: AbortSignal): Promise<boolean> {
    const missing = this.#missing;
    [this.#known, this.#used, this.#missing] = [this.#used, new Map(), new Map()];
    for (const [key, text] of missing)
      this.#known.set(key, await inParserThread(releaseOutliner.name, { text }, { bytes: text.length, signal }));
    return missing.size === 0;
  }
}

/** `compute` must change nothing, since it may run several times. */
export async function withRecordedObjects<T>(compute: (recorded: RecordedObjects) => T, signal?: AbortSignal): Promise<T> {
  const recorded = new RecordedObjects();
  for (;;) {
    const result = compute(recorded);
    if (await recorded.endRun(signal)) return result;
  }
}
