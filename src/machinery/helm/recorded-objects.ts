/**
 * Gives synchronous code the objects in Helm's release records. Parsing a large record would block the thread. So the first run of that
 * code only notes the record, the parser thread parses it, and the code runs again.
 */
import { hash } from 'node:crypto';
import { inParserThread } from '../../lib/process/parser-thread.ts';
import type { HelmChart } from './helm-charts.ts';
import { packedRelease, type ReleaseRecord } from './helm-releases.ts';
import { type Outline, type Outlines, outlinesIn, releaseOutliner } from './release-outlines.ts';

export class RecordedObjects {
  /** The parsed records that this run has used, by their hash. */
  #current = new Map<string, Outlines>();
  /** Those of the previous run. A record that a whole run does not use is dropped, which bounds the cache. */
  #previous = new Map<string, Outlines>();
  /** The text of the large records that this run has requested in vain. */
  #unparsed = new Map<string, string>();

  /** Undefined for a damaged record, or for one that is not parsed yet: `endRun` tells which. Throws ManifestLimitError. */
  of(chart: HelmChart, record: ReleaseRecord): Outline[] | undefined {
    const text = packedRelease(chart, record);
    const key = hash('sha256', text, 'base64');
    let outlines = this.#current.get(key) ?? this.#previous.get(key);
    if (!outlines && releaseOutliner.isQuick({ text })) outlines = releaseOutliner.parse({ text });

    if (outlines) this.#current.set(key, outlines);
    else this.#unparsed.set(key, text);
    return outlines && outlinesIn(outlines, `the release record ${record.metadata.name}`);
  }

  /** Whether the run had all records that it requested. If not, it parses them: discard the run's result, and run again. */
  async endRun(signal?: AbortSignal): Promise<boolean> {
    const unparsed = this.#unparsed;
    this.#previous = this.#current;
    this.#current = new Map();
    this.#unparsed = new Map();

    for (const [key, text] of unparsed)
      this.#previous.set(key, await inParserThread(releaseOutliner.name, { text }, { bytes: text.length, signal }));
    return unparsed.size === 0;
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
