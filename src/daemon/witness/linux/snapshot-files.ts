import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { readHead, snapshotHead, snapshotHeadBytes } from '../../../peer/log/snapshot-head.ts';
import type { SnapshotFiles } from '../opaque-snapshot.ts';

export const snapshotFiles: SnapshotFiles = {
  stat(file) {
    const handle = openSync(file, 'r');
    try {
      const head = Buffer.alloc(snapshotHeadBytes);
      readSync(handle, head, 0, snapshotHeadBytes, 0);
      return { ...readHead(head), bytes: fstatSync(handle).size };
    } finally {
      closeSync(handle);
    }
  },

  async read(file, signal) {
    const handle = await open(file);
    const { buffer } = await handle.read(Buffer.alloc(snapshotHeadBytes), 0, snapshotHeadBytes, 0);
    const { index, term } = readHead(buffer);
    const chunks = handle.createReadStream({ start: snapshotHeadBytes, signal });
    // A reader gets the error, but a transfer may end before there is one.
    chunks.on('error', () => undefined);
    return { index, term, chunks };
  },

  async write(file, { index, term, chunks }) {
    const handle = await open(file, 'w', 0o600);
    let bytes = 0;
    try {
      await handle.writeFile(snapshotHead(index, term));
      for await (const chunk of chunks) {
        await handle.writeFile(chunk);
        bytes += chunk.byteLength;
      }
      await handle.sync();
    } finally {
      await handle.close();
    }
    return bytes;
  },
};
