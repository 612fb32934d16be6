/**
 * Parses container logs in CRI format: `TIME STREAM TAG CONTENT` lines. With tag P the line continues in the next one, and the newline is
 * not part of the program's output. Pure.
 */
export interface LogLine {
  /** RFC 3339 with nanoseconds, as in the file; UTC is written Z. */
  time: string;
  stream: 'stdout' | 'stderr';
  /** Includes a newline if the program wrote it. */
  content: Buffer;
  partial: boolean;
}

const space = 0x20;

/** Undefined for a line in another format. `line` does not include its newline. */
export function parseLogLine(line: Buffer): LogLine | undefined {
  const first = line.indexOf(space);
  const second = line.indexOf(space, first + 1);
  if (first < 0 || second < 0) return undefined;
  let third = line.indexOf(space, second + 1);
  if (third < 0) third = line.length;
  const stream = line.toString('latin1', first + 1, second);
  if (stream !== 'stdout' && stream !== 'stderr') return undefined;
  const partial = line.toString('latin1', second + 1, third).split(':')[0] === 'P';
  const text = line.subarray(third + 1);
  const content = partial ? text : Buffer.concat([text, Buffer.from('\n')]);
  return { time: line.toString('latin1', 0, first).replace(/[+-]00:00$/, 'Z'), stream, content, partial };
}

/** Splits a stream of chunks into lines. */
export class LineCutter {
  #rest: Buffer[] = [];

  /** Lines without their newlines. */
  push(chunk: Buffer): Buffer[] {
    const lines: Buffer[] = [];
    let start = 0;
    for (let end = chunk.indexOf(10); end >= 0; end = chunk.indexOf(10, start)) {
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
  readonly #held = new Map<LogLine['stream'], LogLine>();
  /** The streams whose line was already held at the last call of `overdue`. */
  #waiting = new Set<LogLine['stream']>();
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
