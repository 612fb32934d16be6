/** Reads the free space of a node's disk. */
import { json } from 'node:stream/consumers';
import type { FreeSpace } from '../../lib/files/low-disk.ts';
import type { Api } from './api-access.ts';

const responseMsMax = 10_000;

/** Undefined if the node does not respond. */
export async function diskOf(api: Pick<Api, 'stream'>, node: string): Promise<FreeSpace | undefined> {
  try {
    const path = `/api/v1/nodes/${node}/proxy/stats/summary`;
    const response = await api.stream('GET', path, undefined, AbortSignal.timeout(responseMsMax));
    return ((await json(response)) as { node?: { fs?: FreeSpace } }).node?.fs;
  } catch {
    // Each caller has its own rule for a disk that is unknown.
    return undefined;
  }
}
