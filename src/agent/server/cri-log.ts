/**
 * Parses container logs in CRI format: `TIME STREAM TAG CONTENT` lines. With tag P the line continues in the next one, and the newline is
 * not part of the program's output. Pure.
 */

export type Stream = 'stdout' | 'stderr';

export interface LogLine {
  /** RFC 3339 with nanoseconds, as in the file; UTC is written Z. */
  time: string;
  stream: Stream;
  /** Includes a newline if the program wrote it. */
  content: Buffer;
  partial: boolean;
}

export const newline = 0x0a;
const [space, plus, minus, dot, zero, colon, partialTag] = [0x20, 0x2b, 0x2d, 0x2e, 0x30, 0x3a, 0x50];
const streams = (['stdout', 'stderr'] as const).map((stream) => ({ stream, bytes: Buffer.from(` ${stream} `) }));

/** The positions of a record's fields. */
export interface RecordHead {
  timeEnd: number;
  stream: Stream;
  partial: boolean;
  contentStart: number;
}

/** Parses the record from `at` to its newline at `end`, without copying. Undefined for another format. */
export function headAt(block: Buffer, at: number, end: number): RecordHead | undefined {
  let timeEnd = at;
  while (timeEnd < end && block[timeEnd] !== space) timeEnd++;

  for (const { stream, bytes } of streams) {
    let tag = timeEnd;
    while (tag < end && block[tag] === bytes[tag - timeEnd]) tag++;
    if (tag - timeEnd < bytes.length) continue;

    let tagEnd = tag;
    while (tagEnd < end && block[tagEnd] !== space) tagEnd++;
    const partial = block[tag] === partialTag && (tagEnd === tag + 1 || block[tag + 1] === colon);
    return { timeEnd, stream, partial, contentStart: Math.min(tagEnd + 1, end) };
  }
  return undefined;
}

/** Undefined for a line in another format. `line` does not include its newline. */
export function parseLogLine(line: Buffer): LogLine | undefined {
  const head = headAt(line, 0, line.length);
  if (!head) return undefined;
  const { timeEnd, stream, partial, contentStart } = head;
  const text = line.subarray(contentStart);
  const content = partial ? text : Buffer.concat([text, Buffer.from('\n')]);
  return { time: line.toString('latin1', 0, timeEnd).replace(/[+-]00:00$/, 'Z'), stream, content, partial };
}

/** NaN unless all are digits. */
function numberAt(block: Buffer, at: number, digits: number): number {
  let value = 0;
  for (let index = at; index < at + digits; index++) {
    const digit = (block[index] ?? 0) - zero;
    if (digit < 0 || digit > 9) return Number.NaN;
    value = value * 10 + digit;
  }
  return value;
}

/** The length of `2026-03-01T09:30:00`. */
const secondsEnd = 19;

/** The number of decimals of the time at `at`. containerd omits trailing zeros. */
function decimalsAt(block: Buffer, at: number): number {
  if (block[at + secondsEnd] !== dot) return 0;
  let count = 0;
  while (numberAt(block, at + secondsEnd + 1 + count, 1) >= 0) count++;
  return count;
}

/** The milliseconds of the RFC 3339 time at `at`, or NaN. Several times as fast as Date.parse. conmon writes local time. */
export function timeAt(block: Buffer, at: number): number {
  const decimals = decimalsAt(block, at);
  const msDigits = Math.min(decimals, 3);
  const zone = at + secondsEnd + (decimals && decimals + 1);
  const sign = block[zone] === plus ? 1 : block[zone] === minus ? -1 : 0;
  const zoneMinutes = sign && sign * (numberAt(block, zone + 1, 2) * 60 + numberAt(block, zone + 4, 2));

  return Date.UTC(
    numberAt(block, at, 4),
    numberAt(block, at + 5, 2) - 1,
    numberAt(block, at + 8, 2),
    numberAt(block, at + 11, 2),
    numberAt(block, at + 14, 2) - zoneMinutes,
    numberAt(block, at + 17, 2),
    numberAt(block, at + secondsEnd + 1, msDigits) * 10 ** (3 - msDigits),
  );
}

/** The valid time with which `record` starts, in UTC with nine decimals. */
export function preciseTime(record: Buffer): string {
  const decimals = record.toString('latin1', secondsEnd + 1, secondsEnd + 1 + Math.min(9, decimalsAt(record, 0)));
  return `${new Date(timeAt(record, 0)).toISOString().slice(0, secondsEnd)}.${decimals.padEnd(9, '0')}Z`;
}

/** Splits a stream of chunks into lines. */
export class LineCutter {
  #rest: Buffer[] = [];

  /** Lines without their newlines. */
  push(chunk: Buffer): Buffer[] {
    const lines: Buffer[] = [];
    let start = 0;
    for (let end = chunk.indexOf(newline); end >= 0; end = chunk.indexOf(newline, start)) {
      const part = chunk.subarray(start, end);
      lines.push(this.#rest.length ? Buffer.concat([...this.#rest, part]) : part);
      this.#rest = [];
      start = end + 1;
    }
    // Copied, since the caller may reuse its buffer.
    if (start < chunk.length) this.#rest.push(Buffer.from(chunk.subarray(start)));
    return lines;
  }
}

export interface LogSelection {
  /** Wall time in milliseconds. */
  sinceMs?: number;
  timestamps: boolean;
  limitBytes?: number;
}

/** A longer line is passed on in parts, as by containerd. */
const heldBytesMax = 16 * 1024;

/**
 * Formats lines as requested, and reports when the limit is reached. conmon writes what each read has returned, so the other
 * stream's lines can lie between the parts of a line. The parts are joined here.
 */
export class LogFormatter {
  readonly #selection: LogSelection;
  #left: number;
  readonly #held = new Map<Stream, LogLine>();
  /** The streams whose line was already held at the last call of `overdue`. */
  #waiting = new Set<Stream>();
  /** The previous output of the stream was incomplete, so the next one continues it without a timestamp. */
  readonly #inPart = { stdout: false, stderr: false };

  constructor(selection: LogSelection) {
    this.#selection = selection;
    this.#left = selection.limitBytes ?? Number.POSITIVE_INFINITY;
  }

  get done(): boolean {
    return this.#left <= 0;
  }

  format(part: LogLine): Buffer {
    const begin = this.#held.get(part.stream);
    const line = begin ? { ...part, content: Buffer.concat([begin.content, part.content]) } : part;

    if (!line.partial || line.content.length >= Math.min(heldBytesMax, this.#left)) return this.#render(line);
    this.#held.set(line.stream, line);
    return Buffer.alloc(0);
  }

  /** The lines that have stayed unfinished since the previous call, such as a prompt. */
  overdue(): Buffer {
    const out = [...this.#waiting].map((stream) => this.#render(this.#held.get(stream)!));
    this.#waiting = new Set(this.#held.keys());
    return Buffer.concat(out);
  }

  /** The unfinished lines. Call once, at the end of the log. */
  end(): Buffer {
    return Buffer.concat([...this.#held.values()].map((line) => this.#render(line)));
  }

  #render({ time, stream, content, partial }: LogLine): Buffer {
    this.#held.delete(stream);
    this.#waiting.delete(stream);

    const { sinceMs, timestamps } = this.#selection;
    const goesOn = this.#inPart[stream];
    this.#inPart[stream] = partial;
    if (sinceMs !== undefined && Date.parse(time) < sinceMs) return Buffer.alloc(0);

    const out = timestamps && !goesOn ? Buffer.concat([Buffer.from(`${time} `), content]) : content;
    const cut = out.length > this.#left ? out.subarray(0, this.#left) : out;
    this.#left -= cut.length;
    return cut;
  }
}
