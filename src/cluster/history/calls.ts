/** How nodes copy history files from each other. The paths keep the name of the directory. */
import { oneChunk } from '../../backup/chunks.ts';
import { parseName } from '../../history/archive.ts';
import type { Handlers, RpcClient } from '../../rpc/table.ts';
import type { HistoryReconciler, RemoteHistory } from './node.ts';

export const historyHandlers = (history: HistoryReconciler): Handlers<'GET /past/files' | 'POST /past/file'> => ({
  'GET /past/files': async () => ({ files: await history.files() }),
  'POST /past/file': async ({ name }) => oneChunk(await history.read(name)),
});

export const remoteHistory = (rpc: RpcClient): RemoteHistory => ({
  async files(signal) {
    const { files } = await rpc.call('GET /past/files', undefined, signal);
    return files.flatMap(({ name, bytes }) => parseName(name, bytes) ?? []);
  },
  read: (name, signal) => rpc.stream('POST /past/file', { name }, signal),
});
