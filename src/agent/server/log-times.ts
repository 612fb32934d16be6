/**
 * Finds a time in a log file by bisection. Times rise, except where the clock was set back. So the bisection runs over evenly spaced
 * samples, and only if these rise; and it leaves a margin for the steps that samples cannot show. Callers still check each line.
 */
import type { FileHandle } from 'node:fs/promises';
import { firstPosition } from '../../lib/collections/binary-search.ts';
import { headAt, newline, type Stream, timeAt } from './cri-log.ts';

/** A step back up to this is always harmless. A larger one is noticed if it exceeds the time between two samples. */
export const clockStepMs = 3_600_000;
const samplesMax = 32;
/** More than the longest record of conmon and containerd, so that a line begins in it. */
const sampleBytes = 17 * 1024;
const blockBytes = 256 * 1024;

interface Sample {
  /** Where a line starts. */
  offset: number;
  timeMs: number;
}

export interface TimeRange {
  sinceMs?: number | undefined;
  untilMs?: number | undefined;
}

/** The part of the first `size` bytes outside of which no line is in the range. */
export async function bytesInRange(handle: FileHandle, size: number, { sinceMs = -Infinity, untilMs = Infinity }: TimeRange) {
  const whole = { start: 0, end: size };
  if (size < blockBytes || (sinceMs === -Infinity && untilMs === Infinity)) return whole;
  const samples = await samplesOf(handle, size);
  if (samples.some(({ timeMs }, index) => timeMs < (samples[index - 1]?.timeMs ?? timeMs))) return whole;

  // One more sample on each side covers the steps between two of them.
  const before = firstPosition(samples, ({ timeMs }) => timeMs >= sinceMs - clockStepMs) - 2;
  const after = firstPosition(samples, ({ timeMs }) => timeMs > untilMs + clockStepMs) + 1;
  return { start: samples[before]?.offset ?? 0, end: samples[after]?.offset ?? size };
}

async function samplesOf(handle: FileHandle, size: number): Promise<Sample[]> {
  const buffer = Buffer.allocUnsafe(sampleBytes);
  const samples: Sample[] = [];
  for (let index = 0; index < samplesMax; index++) {
    const position = Math.floor((index * (size - sampleBytes)) / (samplesMax - 1));
    const block = buffer.subarray(0, (await handle.read(buffer, 0, sampleBytes, position)).bytesRead);
    const isLast = index === samplesMax - 1;
    const lineEnd = isLast ? block.lastIndexOf(newline, block.lastIndexOf(newline) - 1) : block.indexOf(newline);
    if (position > 0 && lineEnd < 0) continue;

    const at = position === 0 ? 0 : lineEnd + 1;
    const timeMs = timeAt(block, at);
    if (!Number.isNaN(timeMs)) samples.push({ offset: position + at, timeMs });
  }
  return samples;
}

/**
 * Matches a run of complete lines from before the second of `sinceMs`, several times as fast as they are parsed. It compares
 * times as text, so it stops at a line in another time zone than the first one of `log`.
 */
function olderLines(log: string, sinceMs: number): RegExp | undefined {
  const zone = /^\S+(Z|[+-]\d\d:\d\d) /.exec(log)?.[1];
  const localTime = new Date(sinceMs - Date.parse(`1970-01-01T00:00:00${zone}`));
  const second = /^\d{4}-[^.]+/.exec(localTime.toJSON() ?? '')?.[0];
  if (!zone || !second) return undefined;

  // At some position the digit is lower, and all before it are equal.
  const earlier = [...second].reduceRight(
    (rest, char) => (/[1-9]/.test(char) ? `(?:[0-${Number(char) - 1}]|${char}${rest})` : char + rest),
    '(?!)',
  );
  const time = String.raw`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?${RegExp.escape(zone)}`;
  return new RegExp(String.raw`(?:(?=${earlier})${time} std(?:out|err) F [^\n]*\n)+`, 'y');
}

/**
 * The offset before which no line is this recent, nor any part of such a line. It reads the time of each line, so that
 * `kubectl logs` shows what a kubelet would after any step of the clock.
 */
export async function sinceStart(handle: FileHandle, size: number, sinceMs: number): Promise<number> {
  const buffer = Buffer.allocUnsafe(blockBytes);
  /** Where the unfinished line of each stream begins. */
  const unfinished: Record<Stream, number> = { stdout: Infinity, stderr: Infinity };
  let position = 0;
  let older: RegExp | undefined;

  for (let isFound = false; !isFound;) {
    const { bytesRead } = await handle.read(buffer, 0, Math.min(blockBytes, size - position), position);
    const block = buffer.subarray(0, bytesRead);
    const text = block.toString('latin1');
    if (position === 0) older = olderLines(text, sinceMs);

    let at = 0;
    for (let end = text.indexOf('\n'); end >= 0; end = text.indexOf('\n', at)) {
      const head = headAt(block, at, end);
      // A line without a time is not known to be older.
      isFound = !head || !(timeAt(block, at) < sinceMs);
      if (!head || isFound) break;
      unfinished[head.stream] = head.partial ? Math.min(unfinished[head.stream], position + at) : Infinity;
      at = end + 1;

      if (!older || Math.min(unfinished.stdout, unfinished.stderr) < Infinity) continue;
      older.lastIndex = at;
      if (older.test(text)) at = older.lastIndex;
    }
    if (at === 0) break;
    position += at;
  }
  return Math.min(position, unfinished.stdout, unfinished.stderr);
}
