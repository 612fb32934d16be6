/** Keeps work on manifests from holding the main thread: short steps take turns with other work, and long parses run aside. */
import { TimeSlicer } from '../../lib/async/time-slicer.ts';
import { inParserThread } from '../../lib/process/parser-thread.ts';
import type { Clock } from '../../lib/time/clock.ts';

/** A function of plain data. daemon/linux/parsers.ts must list it. */
export interface Parser<Request extends { text: string }, Result> {
  name: string;
  /** Whether it may run on the calling thread. */
  isQuick(request: Request): boolean;
  parse(request: Request): Result;
}

/** Both methods reject once the work is cancelled. */
export interface Pacer {
  /** Lets other work run if it is due. Call it between steps. */
  pause(): Promise<void>;
  /** Also rejects at the limits of the parser thread. */
  run<Request extends { text: string }, Result>(
    parser: Parser<Request, Result | Promise<Result>>,
    request: Request,
  ): Promise<Result>;
}

/** Pacers share their time slices, or many small sources would never use one up. */
const slicers = new WeakMap<Clock, TimeSlicer>();

export function pacerOf(clock: Clock, signal?: AbortSignal): Pacer {
  const slicer = slicers.getOrInsertComputed(clock, () => new TimeSlicer(clock, { keepsUp: true }));

  const pause = async () => {
    if (slicer.over()) await slicer.next();
    signal?.throwIfAborted();
  };
  return {
    pause,
    async run(parser, request) {
      await pause();
      if (parser.isQuick(request)) return parser.parse(request);
      return inParserThread(parser.name, request, { bytes: request.text.length, signal });
    },
  };
}
