/** Copies a volume into an export: takes the checksums of its parts in the source, then fetches the parts that are missing. */
import { existsSync } from 'node:fs';
import { retry } from '../../lib/async/retry.ts';
import { errorMessage } from '../../lib/errors.ts';
import { systemClock } from '../../lib/time/clock.ts';
import { commandFailed } from '../../machinery/commands/errors.ts';
import { type Part, type VolumeCopy, writeEncrypted } from '../archive.ts';
import { ChecksumMismatch, verified } from '../parts.ts';
import type { Progress } from '../progress.ts';
import { scriptsFor } from './scripts.ts';
import type { Shell } from './shell.ts';

/** An interruption loses at most one part. */
const usualPartBytes = 64 << 20;
/** After so many failures without a new part, the copy fails. A repeated export resumes it. */
const failuresMax = 8;

export interface CopyRequest {
  /** Called again after an interruption. */
  open: () => Promise<Shell>;
  isDevice: boolean;
  fileOf: (part: Part) => string;
  recipient: string;
  progress: Progress;
  partBytes?: number;
}

const bytesOf = (parts: readonly Part[]): number => parts.reduce((sum, { bytes }) => sum + bytes, 0);

export async function copyVolume(request: CopyRequest): Promise<Required<VolumeCopy>> {
  let copy: Required<VolumeCopy> | undefined;
  let failures = 0;
  const policy = {
    clock: systemClock,
    delayMs: () => 250 * 2 ** failures,
    // What fails before the first checksums is rarely the network.
    isRetryable: (error: unknown) => copy !== undefined && !(error instanceof ChecksumMismatch) && ++failures < failuresMax,
    onRetry: (error: unknown) => request.progress.begin(`retrying (${errorMessage(error)})`),
  };

  return retry(policy, async () => {
    await using shell = await request.open();
    copy ??= await takeChecksums(shell, request);
    await fetchParts(shell, copy.parts, request, () => {
      failures = 0;
    });
    return copy;
  });
}

async function takeChecksums(shell: Shell, request: CopyRequest): Promise<Required<VolumeCopy>> {
  const { isDevice, progress, partBytes = usualPartBytes } = request;
  progress.begin('taking checksums');

  const parts: Part[] = [];
  let rest = '';
  for await (const piece of shell.run(scriptsFor(isDevice).checksums, [shell.path, `${partBytes}`])) {
    rest += Buffer.from(piece).toString();
    for (const [lines, bytes, sha256] of rest.matchAll(/ *(\d+)\n([0-9a-f]{64}) +-\n/gy)) {
      parts.push({ bytes: Number(bytes), sha256: sha256! });
      progress.add(Number(bytes));
      rest = rest.slice(lines.length);
    }
  }

  const [, files] = /^files (\d+)\n$/.exec(rest) ?? [];
  const isComplete = parts.length > 0 && parts.every(({ bytes }) => bytes > 0);
  if (!files || !isComplete) throw commandFailed('cannot take the checksums: the source needs tee, wc and sha256sum');
  return { bytes: bytesOf(parts), files: Number(files), parts };
}

async function fetchParts(shell: Shell, parts: readonly Part[], request: CopyRequest, onPart: () => void): Promise<void> {
  const { isDevice, fileOf, recipient, progress, partBytes = usualPartBytes } = request;
  // Equal parts, such as the zeros of a device, share a file.
  const distinct = [...Map.groupBy(parts, ({ sha256 }) => sha256).values()].map(([first]) => first!);
  const missing = new Set(distinct.filter((part) => !existsSync(fileOf(part))));
  progress.begin('copying', bytesOf(parts), bytesOf(parts) - bytesOf([...missing]));
  if (missing.size === 0) return;

  const wanted = parts.map((part) => Number(missing.has(part))).join('');
  const output = shell.run(scriptsFor(isDevice).send, [shell.path, `${partBytes}`, wanted])[Symbol.asyncIterator]();
  let buffered: Uint8Array = new Uint8Array();

  async function* take(bytes: number): AsyncGenerator<Uint8Array> {
    for (let left = bytes; left > 0;) {
      if (buffered.length === 0) {
        const next = await output.next();
        if (next.done) return;
        buffered = next.value;
      }

      const piece = buffered.subarray(0, left);
      buffered = buffered.subarray(piece.length);
      left -= piece.length;
      progress.add(piece.length);
      yield piece;
    }
  }

  try {
    for (const part of missing) {
      const content = verified(take(part.bytes), part, 'the data changed during the copy: stop the pods that write it');
      await writeEncrypted(fileOf(part), content, recipient);
      onPart();
    }
  } finally {
    await output.return?.();
  }
}
