/** Snapshot streams between the store and the peer thread, whatever happens to the other node. */

import * as assert from 'uvu/assert';
import type { Entry } from '../../../../src/consensus/types.ts';
import { StateStreams } from '../../../../src/peer/log/thread-snapshots.ts';
import { RemoteStateMachine } from '../../../../src/peer/remote-state-machine.ts';
import { Store } from '../../../../src/store/store.ts';
import { test } from '../../../support/uvu.ts';
import { put, text, write } from '../../store/entries.ts';

/** A store as the peer thread sees it. */
function seen(store: Store, streams = new StateStreams()) {
  const calls: Record<string, (argument: never) => unknown> = {
    apply: (entries: Entry[]) => void store.apply(entries),
    snapshotOpen: () => streams.openSnapshot(store),
    snapshotNext: (stream: number) => streams.nextOfSnapshot(stream),
    snapshotClose: (stream: number) => streams.closeSnapshot(stream),
    restoreOpen: (meta: { index: number; term: number }) => streams.openRestore(store, meta),
    restoreChunk: ({ stream, chunk }: { stream: number; chunk: Uint8Array }) => streams.restoreChunk(stream, chunk),
    restoreEnd: ({ stream, complete }: { stream: number; complete: boolean }) => streams.endRestore(stream, complete),
  };
  const request = async (method: string, argument: unknown) => calls[method]?.(argument as never);
  return new RemoteStateMachine(request as never, { index: 0, term: 0 }, () => undefined);
}

async function* brokenOff(chunks: AsyncIterable<Uint8Array>) {
  for await (const chunk of chunks) {
    yield chunk.subarray(0, chunk.length / 2);
    throw new Error('the leader is gone');
  }
}

test('after a snapshot that broke off another one can be restored', async () => {
  const [leader, follower] = [await Store.open(), await Store.open()];
  write(leader, [put('a', 'new')]);
  write(follower, [put('a', 'old')]);
  write(leader, [put('b', 'new')]);
  const node = seen(follower);
  const { signal } = new AbortController();
  const first = await seen(leader).snapshot(signal);
  const outcome = await node.restore(first, brokenOff(first.chunks)).then(
    () => 'restored',
    () => 'failed',
  );
  assert.is(outcome, 'failed');
  assert.is(text(follower.get('a')?.value), 'old');
  const second = await seen(leader).snapshot(signal);
  await node.restore(second, second.chunks);
  assert.is(text(follower.get('a')?.value), 'new');
});

test('a snapshot whose first chunk was never read is released when its transfer ends', async () => {
  const store = await Store.open();
  write(store, [put('a', 'new')]);
  const streams = new StateStreams();
  const transfer = new AbortController();
  await seen(store, streams).snapshot(transfer.signal);
  assert.is(streams.size, 1);
  transfer.abort(new Error('the follower refuses it'));
  assert.is(streams.size, 0);
});

test.run();
