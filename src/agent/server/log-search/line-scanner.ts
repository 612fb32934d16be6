/**
 * Finds the lines of one container run that pass a filter. A word is searched in whole blocks, and only the records with a
 * hit and the parts of split lines are parsed. Pure.
 */
import { type LineFilter, searchLimits } from '../../../machinery/pods/log-search.ts';
import { headAt, newline, preciseTime, type Stream, timeAt } from '../cri-log.ts';
import { type LineMatcher, lineMatcher } from './line-matcher.ts';

export interface LineSink {
  /** Older lines are not wanted. It may rise. */
  sinceMs(): number;
  add(time: string, text: string): void;
}

interface Unfinished {
  /** The time of its last part, as in the file. */
  stamp: string;
  /** In latin1, since a part may end inside a character. */
  content: string;
}

/** The tag of a partial record. Without the space before it, the search starts with a rare byte. */
const partialTag = Buffer.from('P ');
const noBytes = Buffer.alloc(0);

const orNever = (position: number) => (position < 0 ? Infinity : position);

function findPart(block: Buffer, from: number): number {
  let found = block.indexOf(partialTag, from);
  // As in "HTTP ".
  while (found >= 0 && block[found - 1] !== 0x20) found = block.indexOf(partialTag, found + 1);
  return found;
}

export class LineScanner {
  readonly #sink: LineSink;
  readonly #untilMs: number;
  readonly #matcher: LineMatcher;
  readonly #unfinished: Record<Stream, Unfinished | undefined> = { stdout: undefined, stderr: undefined };
  /** The start of a record that continues in the next chunk. */
  #rest: Buffer = noBytes;

  constructor(filter: LineFilter, sink: LineSink) {
    this.#sink = sink;
    this.#untilMs = filter.untilMs ?? Infinity;
    this.#matcher = lineMatcher(filter);
  }

  /** Whether a call may take any time. */
  get mayHang(): boolean {
    return this.#matcher.mayHang;
  }

  /** The caller may reuse the chunk afterwards. */
  push(chunk: Buffer): void {
    const firstEnd = chunk.indexOf(newline) + 1;
    const lastEnd = chunk.lastIndexOf(newline) + 1;
    if (firstEnd > 0) {
      this.#scan(Buffer.concat([this.#rest, chunk.subarray(0, firstEnd)]));
      this.#scan(chunk.subarray(firstEnd, lastEnd));
    }
    // No runtime writes such long records.
    const continues = firstEnd === 0 && this.#rest.length < searchLimits.lineBytes;
    this.#rest = Buffer.concat([continues ? this.#rest : noBytes, chunk.subarray(lastEnd)]);
  }

  /** A record does not continue in the next file, but a line may. */
  endFile(): void {
    this.#rest = noBytes;
  }

  /** Ends the unfinished lines. Call at the end, and where bytes are skipped. */
  flush(): void {
    this.#finish('stdout');
    this.#finish('stderr');
  }

  /** `block` has whole records. */
  #scan(block: Buffer): void {
    const findCandidate = this.#matcher.finderIn?.(block);
    let [nextWord, nextPart] = [-1, -1];

    for (let at = 0; at < block.length;) {
      if (findCandidate && !this.#unfinished.stdout && !this.#unfinished.stderr) {
        if (nextWord < at) nextWord = orNever(findCandidate(at));
        if (nextPart < at) nextPart = orNever(findPart(block, at));
        const next = Math.min(nextWord, nextPart);
        if (next === Infinity) return;
        at = block.lastIndexOf(newline, next) + 1;
      }
      const end = block.indexOf(newline, at);
      // A power cut can leave zeros before the next record.
      while (block[at] === 0) at++;
      this.#onRecord(block, at, end);
      at = end + 1;
    }
  }

  #onRecord(block: Buffer, at: number, end: number): void {
    const head = headAt(block, at, end);
    if (!head) return;
    const { stream, partial, timeEnd, contentStart } = head;
    const begin = this.#unfinished[stream];

    if (partial || begin) {
      const content = (begin?.content ?? '') + block.toString('latin1', contentStart, end);
      this.#unfinished[stream] = { stamp: block.toString('latin1', at, timeEnd), content };
      if (!partial || content.length >= searchLimits.lineBytes) this.#finish(stream);
    } else if (this.#isInRange(timeAt(block, at))) {
      const text = this.#matching(block.toString('utf8', contentStart, end));
      if (text !== undefined) this.#sink.add(preciseTime(block.subarray(at, timeEnd)), text);
    }
  }

  #finish(stream: Stream): void {
    const line = this.#unfinished[stream];
    this.#unfinished[stream] = undefined;
    if (!line || !this.#matcher.mayMatch(line.content)) return;

    const stamp = Buffer.from(line.stamp, 'latin1');
    const text = this.#isInRange(timeAt(stamp, 0)) ? this.#matching(Buffer.from(line.content, 'latin1').toString()) : undefined;
    if (text !== undefined) this.#sink.add(preciseTime(stamp), text);
  }

  #isInRange(timeMs: number): boolean {
    return timeMs >= this.#sink.sinceMs() && timeMs <= this.#untilMs;
  }

  /** A terminal ends its lines with CR LF. */
  #matching(line: string): string | undefined {
    const text = line.endsWith('\r') ? line.slice(0, -1) : line;
    return this.#matcher.matches(text) ? text : undefined;
  }
}
