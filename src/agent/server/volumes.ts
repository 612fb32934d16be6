/** Serves the node's local volumes: their content for migrations and backups, orphaned volumes, and the trash. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { failure } from '../../machinery/values/status.ts';
import type { LocalVolumes, Mirrors, VolumeBackups, VolumeTrash } from '../../storage/index.ts';
import { type VolumeMoves, volumeResponse } from '../../storage/index.ts';

export interface VolumeSources {
  moves: Pick<VolumeMoves, 'open' | 'isStored' | 'lineage'>;
  backups: Pick<VolumeBackups, 'formats' | 'stream' | 'fill' | 'fillEmpty' | 'uploadDigests' | 'upload' | 'finishUpload'>;
  left: LocalVolumes['left'];
  purge: LocalVolumes['purge'];
  /** Unset: the node has no trash. */
  trash?: Pick<VolumeTrash, 'list'>;
  /** Unset: no volume is replicated. */
  mirrors?: Pick<Mirrors, 'way' | 'stateOf'>;
}

interface VolumeRequest {
  request: IncomingMessage;
  response: ServerResponse;
  /** The PersistentVolume and the requested operation. */
  names: readonly string[];
  query: URLSearchParams;
}

/** Throws StatusError until something was sent; after that the response is aborted. */
export async function serveVolume(sources: VolumeSources, requested: VolumeRequest, signal: AbortSignal): Promise<void> {
  const { moves, backups } = sources;
  const { request, response, query } = requested;
  const [name = '', what = ''] = requested.names;
  const send = async (content: NodeJS.ReadableStream) => {
    response.writeHead(200, { 'content-type': 'application/octet-stream' });
    await pipeline(content, response, { signal });
  };
  const route = `${request.method} ${what}`;
  const sendJson = (body: object | boolean) =>
    void response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify(body));
  if (request.method === 'GET' && name === '') return sendJson(await sources.left(signal));
  if (route === 'GET trash') return sendJson(sources.trash?.list() ?? []);
  if (route === 'GET stored') return sendJson(await moves.isStored(name));
  if (route === 'GET lineage') return sendJson({ lineage: await moves.lineage(name) });
  if (route === 'POST purge') {
    await sources.purge(name, signal);
    return sendJson({});
  }
  if (route === 'GET formats') return sendJson(await backups.formats(signal));
  if (route === 'GET backup' && query.get('extents') === 'true') return backups.stream(name, send, signal);
  if (route === 'POST backup') {
    await backups.fill(name, request, signal);
    return sendJson({});
  }
  if (route === 'GET upload') return backups.uploadDigests(name, send, signal);
  if (route === 'POST upload') {
    await backups.upload(name, request);
    return sendJson({});
  }
  if (route === 'POST uploaded') {
    await backups.finishUpload(name);
    return sendJson({});
  }
  if (route === 'POST empty') {
    await backups.fillEmpty(name);
    return sendJson({});
  }
  if (route === 'GET way' && sources.mirrors) {
    const { key, ...endpoint } = await sources.mirrors.way(name, Number(requested.names[2]));
    return sendJson({ ...endpoint, key: Buffer.from(key).toString('hex') });
  }
  if (route === 'GET replica' && sources.mirrors) return sendJson({ state: await sources.mirrors.stateOf(name) });
  await using file = await moves.open(name);
  const result = request.method === 'GET' ? volumeResponse(file, what, query, signal) : undefined;
  if (!result) throw failure(404, 'NotFound', `unknown volume endpoint: ${route}`);
  await send(Readable.from(result, { objectMode: false }));
}
