/** Searches log files within a time and a number of bytes. It blocks its thread. */
import { statSync } from 'node:fs';
import { createContext, Script } from 'node:vm';
import { errorCode, tolerating } from '../../../lib/errors.ts';
import {
  byTime,
  type Findings,
  type FoundLine,
  type LineFilter,
  type LogOrigin,
  type LogPosition,
  newestLines,
  originText,
  type ResultSize,
  type SearchGap,
} from '../../../machinery/pods/log-search.ts';
import { logFilesMax } from '../../pod-facts/linux/log-rotation.ts';
import { preciseTime, timeAt } from '../cri-log.ts';
import { bytesInRange, clockStepMs } from '../log-times.ts';
import { LineScanner, type LineSink } from './line-scanner.ts';
import { decompressedChunks, headOf, type LogFile, openRunFiles, plainChunks, timesFromEnd } from './run-files.ts';

export interface SearchedRun extends LogOrigin {
  /** The names that its current file may have. */
  logs: string[];
  /** It is the oldest run that the node has of a container that ran before. */
  followsLostRun: boolean;
}

export interface SearchJob {
  node: string;
  runs: SearchedRun[];
  filter: LineFilter;
  size: ResultSize;
  ms: number;
  readBytes: number;
}

export type FileFindings = Omit<Findings, 'containers'>;

class LimitReached extends Error {
  readonly reason: SearchGap;

  constructor(reason: SearchGap) {
    super(reason);
    this.reason = reason;
  }
}

export const searchFiles = (job: SearchJob): Promise<FileFindings> => new Search(job).run();

const callWork = new Script('work()');

class Search {
  readonly #job: SearchJob;
  readonly #deadline: number;
  readonly #context = createContext();
  readonly #newest: NewestLines;
  readonly #incomplete: Findings['incomplete'] = [];
  readonly #starts: LogPosition[] = [];
  readonly #shortenedStarts: LogPosition[] = [];
  #readBytes = 0;

  constructor(job: SearchJob) {
    this.#job = job;
    this.#deadline = performance.now() + job.ms;
    this.#newest = new NewestLines(job.size, job.filter.sinceMs);
  }

  async run(): Promise<FileFindings> {
    // Recent runs first: they fill the result, so that older files can be skipped, and a limit spares them.
    const runs = this.#job.runs.map((run) => ({ run, writtenMs: writtenMsOf(run) })).sort((a, b) => b.writtenMs - a.writtenMs);
    try {
      for (const { run } of runs) await this.#searchRun(run);
    } catch (error) {
      if (!(error instanceof LimitReached)) throw error;
      this.#incomplete.push({ node: this.#job.node, reason: error.reason });
    }
    const [oldest, shortest] = [this.#starts.sort(byTime)[0], this.#shortenedStarts.sort(byTime).at(-1)];
    return { ...this.#newest.result(), oldest, shortest, incomplete: this.#incomplete };
  }

  async #searchRun({ logs, followsLostRun, ...origin }: SearchedRun): Promise<void> {
    await using stack = new AsyncDisposableStack();
    const files = await openRunFiles(logs, stack);
    const scanner = new LineScanner(this.#job.filter, this.#newest.sinkFor(origin));
    let start: LogPosition | undefined;

    // The search below reports an unreadable file.
    if (!this.#job.filter.grep) tolerating(['EIO'], () => this.#skipToLastLines(files));
    for (const file of files) {
      try {
        const head = headOf(file);
        const firstMs = timeAt(head, 0);
        if (!start && !Number.isNaN(firstMs)) {
          start = { ...origin, time: preciseTime(head) };
          this.#starts.push(start);
          // Rotation deletes a file only at its limit.
          if (followsLostRun || files.length >= logFilesMax) this.#shortenedStarts.push(start);
        }
        await (file.isCompressed ? this.#searchCompressed(file, firstMs, scanner) : this.#searchPlain(file, scanner));
      } catch (error) {
        if (!/^(Z_|EIO$)/.test(errorCode(error) ?? '')) throw error;
        this.#incomplete.push({ node: this.#job.node, reason: 'DamagedFile', message: `of ${originText(origin)}` });
        this.#limited(scanner, () => scanner.flush());
      }
      scanner.endFile();
    }
    this.#limited(scanner, () => scanner.flush());
  }

  /** Without a pattern, the last lines usually overfill the result. Then no older line is decoded, and old files are skipped. */
  #skipToLastLines(files: readonly LogFile[]): void {
    const { size, filter } = this.#job;
    let [count, oldestMs] = [0, Infinity];
    for (const file of files.filter(({ isCompressed }) => !isCompressed).reverse()) {
      for (const timeMs of timesFromEnd(file)) {
        if (timeMs <= this.#newest.sinceMs || timeMs > (filter.untilMs ?? Infinity)) return;
        oldestMs = Math.min(oldestMs, timeMs);
        if (++count <= size.lines) continue;
        this.#newest.sinceMs = oldestMs;
        return;
      }
    }
  }

  async #searchPlain(file: LogFile, scanner: LineScanner): Promise<void> {
    const part = await bytesInRange(file.handle, file.size, { sinceMs: this.#newest.sinceMs, untilMs: this.#job.filter.untilMs });
    if (part.start > 0) this.#limited(scanner, () => scanner.flush());
    for (const chunk of plainChunks(file, part)) this.#scan(chunk, scanner);
    if (part.end < file.size) this.#limited(scanner, () => scanner.flush());
  }

  async #searchCompressed(file: LogFile, firstMs: number, scanner: LineScanner): Promise<void> {
    // It was compressed after its last line. If that seems to be before its first, the clock was set back.
    const isTooOld = firstMs <= file.modifiedMs && file.modifiedMs < this.#newest.sinceMs - clockStepMs;
    if (isTooOld) return this.#limited(scanner, () => scanner.flush());
    for await (const chunk of decompressedChunks(file)) this.#scan(chunk, scanner);
  }

  #scan(chunk: Buffer, scanner: LineScanner): void {
    this.#readBytes += chunk.length;
    if (this.#readBytes > this.#job.readBytes) throw new LimitReached('ByteLimit');
    this.#limited(scanner, () => scanner.push(chunk));
  }

  /** A script's timeout also interrupts a regular expression, and leaves this thread able to return what it has found. */
  #limited(scanner: LineScanner, work: () => void): void {
    const timeout = Math.ceil(this.#deadline - performance.now());
    if (timeout <= 0) throw new LimitReached('TimeLimit');
    try {
      if (scanner.mayHang) callWork.runInContext(Object.assign(this.#context, { work }), { timeout });
      else work();
    } catch (error) {
      throw errorCode(error) === 'ERR_SCRIPT_EXECUTION_TIMEOUT' ? new LimitReached('TimeLimit') : error;
    }
  }
}

const writtenMsOf = ({ logs }: SearchedRun): number =>
  Math.max(...logs.map((log) => statSync(log, { throwIfNoEntry: false })?.mtimeMs ?? 0));

/** Keeps the last lines, in at most about twice the size of the result. */
class NewestLines {
  /** Rises once the result is full. */
  sinceMs: number;
  readonly #size: ResultSize;
  #lines: FoundLine[] = [];
  #addedLength = 0;
  #truncated = false;

  constructor(size: ResultSize, sinceMs = -Infinity) {
    this.#size = size;
    this.sinceMs = sinceMs;
  }

  sinkFor(origin: LogOrigin): LineSink {
    return { sinceMs: () => this.sinceMs, add: (time, text) => this.#add({ time, ...origin, text }) };
  }

  result() {
    this.#trim();
    return { lines: this.#lines, truncated: this.#truncated };
  }

  #add(line: FoundLine): void {
    this.#lines.push(line);
    this.#addedLength += line.text.length;
    if (this.#lines.length > 2 * this.#size.lines || this.#addedLength > this.#size.bytes) this.#trim();
  }

  #trim(): void {
    const { lines, truncated } = newestLines(this.#lines, this.#size);
    this.#truncated ||= truncated;
    if (truncated) this.sinceMs = lines[0] ? Date.parse(lines[0].time) : Infinity;
    [this.#lines, this.#addedLength] = [lines, 0];
  }
}
