/** Serves the requests of a relayed target, in the backup process. A connection has one request, as a frame, and its reply. */
import { once } from 'node:events';
import { realpath, rm } from 'node:fs/promises';
import { createServer, type Socket } from 'node:net';
import { dirname, join, relative } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { type BackupTarget, isBucket, TargetError, type TargetSettings } from '../../../backup/target.ts';
import { openTarget } from '../../../backup/targets/index.ts';
import { asJson, encodeReply, type TargetRequest } from '../../../backup/targets/relayed.ts';
import { writeChecked } from '../../../backup/volumes/blobs.ts';
import { lazily } from '../../../lib/async/deferred.ts';
import { ignoring } from '../../../lib/errors.ts';
import { framesOf } from '../../../lib/streams/frames.ts';
import { systemClock } from '../../../lib/time/clock.ts';

export interface ServerTask {
  place: TargetSettings;
  socket: string;
}

/** Above the limit of the call that carries a request. */
const requestBytesMax = 128 << 10;
/** What `backup init` and `backup verify` write. No backup can be overwritten. */
const markerPath = /^(repository\/[\w-]+\.id|volumes\/.+\.deleted)$/;

export async function serveTarget({ place, socket }: ServerTask): Promise<void> {
  const open = () => lazily(() => openTarget(place, systemClock));
  let target = open();
  async function* respond(connection: Socket): AsyncGenerator<Uint8Array> {
    for await (const frame of framesOf(connection.iterator({ destroyOnReturn: false }), requestBytesMax)) {
      const request = JSON.parse(frame.toString()) as TargetRequest;
      // A check must see corrected files of keys and CAs, and must not wait for the end of an outage.
      if (request.verb === 'check') target = open();
      return yield* serveRequest(await target(), place.to, request);
    }
  }

  await rm(socket, { force: true });
  const server = createServer((connection) => {
    // Both fail only if the reader has left. If it leaves data unread, the reset arrives after the pipeline has ended.
    connection.on('error', () => connection.destroy());
    pipeline(encodeReply(respond(connection), systemClock), connection).catch(() => connection.destroy());
  });
  await once(server.listen(socket), 'listening');
}

/** `to` is where the target is. */
export async function* serveRequest(target: BackupTarget, to: string, request: TargetRequest): AsyncGenerator<Uint8Array> {
  if (request.verb === 'check') {
    const { examine } = request;
    return yield* asJson(() => (examine && target.examine ? target.examine(examine) : target.checkWritable()));
  }

  const { verb, path } = request;
  const staysInside = isPlainPath(path) && (isBucket(to) || (await resolvesInside(to, path)));
  if (!staysInside) throw new TargetError('Unsupported', `${JSON.stringify(path)} is not a path inside ${to}`);

  if (verb === 'list' || verb === 'dirs') yield* asJson(() => target[verb](path));
  else if (verb === 'read' && path !== '') yield* target.read(path);
  else if (verb === 'write' && markerPath.test(path))
    yield* asJson(() => writeChecked(target, path, Buffer.from(request.content, 'base64')));
  else throw new TargetError('Unsupported', `cannot ${verb} ${JSON.stringify(path)} through the API`);
}

/** Some S3 servers take a backslash for a separator. */
function isPlainPath(path: unknown): boolean {
  if (typeof path !== 'string' || path.includes('\0')) return false;
  return path === '' || path.split(/[/\\]/).every((part) => !['', '.', '..'].includes(part));
}

/** Every node may write to a shared directory, also symbolic links. */
async function resolvesInside(dir: string, path: string): Promise<boolean> {
  if (path === '' || path === '.') return true;
  const resolved = await realpath(join(dir, path)).catch(ignoring('ENOENT'));
  if (resolved === undefined) return resolvesInside(dir, dirname(path));
  return relative(await realpath(dir), resolved).split('/')[0] !== '..';
}
