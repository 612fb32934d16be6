/** A pipe reports EOF also when its writer has failed, so a trailing marker proves that the content is complete. */
import { NodeError } from '../../../lib/node-error.ts';

const mark = Buffer.from('\nthat was all\n');

export async function* marked(content: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  yield* content;
  yield mark;
}

/** Throws NodeError 'BackupFailed' at EOF if the marker is missing. */
export async function* unmarked(content: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let held: Buffer = Buffer.alloc(0);
  for await (const piece of content) {
    held = Buffer.concat([held, piece]);
    if (held.length <= mark.length) continue;
    yield held.subarray(0, -mark.length);
    held = held.subarray(-mark.length);
  }
  if (!held.equals(mark)) throw new NodeError('BackupFailed', 'the backup stream ended unexpectedly');
}
