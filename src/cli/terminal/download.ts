import { stat } from 'node:fs/promises';
import { outputAt, replaceFile, writtenTo } from '../../lib/files/output.ts';
import { writeFailure } from './failure-text.ts';

/** Writes to `target` (see lib/files/output.ts), which is checked before `open` is called. Resolves with the size. */
export async function download(target: string, open: () => Promise<AsyncIterable<Uint8Array>>): Promise<number> {
  const output = await outputAt(target);
  const content = await open();
  try {
    if ('file' in output) return await replaceFile(output.file, content, async (written) => (await stat(written)).size);
    let size = 0;
    for await (const piece of writtenTo(output.stream, content)) size += piece.length;
    return size;
  } catch (error) {
    throw writeFailure(target, error);
  }
}
