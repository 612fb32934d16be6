/** Runs a puller's tasks in this thread, which they block for moments. The agent leaves that to puller processes. */
import { BoundedMap } from '../../lib/collections/bounded-map.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { ImageError } from '../errors.ts';
import { inheritParents } from '../layers/parents.ts';
import { unpackLayer } from '../layers/unpack.ts';
import { Endpoints } from '../registry/endpoints.ts';
import { LayerSources, type LayerSourcesOptions } from '../sharing/layer-sources.ts';
import { queryPeer } from '../sharing/peer-streams.ts';
import { BlobWriter, readGrowing } from './blob-file.ts';
import type { Input, Progress, Puller, Result, TaskName } from './tasks.ts';

type Report = (progress: Progress) => void;
type Runners = { [Name in TaskName]: (input: Input<Name>, signal: AbortSignal, report: Report) => Promise<Result<Name>> };

/** A pull that is forgotten logs in again, and may try a source that has already failed. */
const pullsMax = 64;

export function localPuller({ clock, logger }: { clock: Clock; logger: Logger }): Puller {
  const registries = new BoundedMap<string, Endpoints>('registries of pulls', pullsMax);
  const sources = new BoundedMap<string, LayerSources>('layer sources of pulls', pullsMax);

  const runners: Runners = {
    download: ({ pull, endpoints: snapshot, blob, file }, signal, report) => {
      const registry = registries.get(pull) ?? new Endpoints({ snapshot, clock, logger });
      registries.set(pull, registry);
      return writeBlob(file, signal, report, (writer) =>
        registry.download(blob, writer, signal, (endpoint) =>
          report({ receivedBytes: 0, fileBytes: writer.sizeBytes, endpoint }),
        ),
      );
    },

    relay: (input, signal, report) => writeBlob(input.file, signal, report, (writer) => receiveRelay(input, writer, signal)),

    copy: ({ pull, streamsSocket, own, holders, diffId, file, ...waiting }, signal, report) => {
      const request: LayerSourcesOptions['request'] = (...args) => queryPeer(streamsSocket, ...args);
      const known = sources.get(pull) ?? new LayerSources({ own, request, clock, logger });
      sources.set(pull, known);
      for (const { node, busy } of holders) known.add(node, [diffId], busy);

      const progress = (receivedBytes: number) => report({ receivedBytes, fileBytes: 0 });
      return known.download(diffId, file, { ...waiting, progress }, signal);
    },

    unpack: ({ file, offsetBytes, lengthBytes, target, windowLog }, signal) => {
      const open = (stop: AbortSignal) => readGrowing(file, offsetBytes, lengthBytes, AbortSignal.any([signal, stop]));
      return unpackLayer({ open, lengthBytes, windowLog }, target);
    },

    inherit: async ({ stack, target }) => inheritParents(stack, target),
  };

  return { run: async (name, input, signal, onProgress = () => {}) => runners[name](input, signal, onProgress) };
}

async function writeBlob(
  file: string,
  signal: AbortSignal,
  report: Report,
  complete: (writer: BlobWriter) => Promise<void>,
): Promise<undefined> {
  using writer: BlobWriter = new BlobWriter(file, (receivedBytes) => report({ receivedBytes, fileBytes: writer.sizeBytes }));
  await writer.resume(signal);
  await complete(writer);
}

/** ImageError 'ImagePull' if the node stops early or sends other content. */
async function receiveRelay({ streamsSocket, node, query, blob }: Input<'relay'>, writer: BlobWriter, signal: AbortSignal) {
  const ended = new AbortController();
  try {
    const request = { ...query, from: writer.sizeBytes };
    const { head, rest } = await queryPeer<object>(streamsSocket, node, request, AbortSignal.any([signal, ended.signal]));
    while (writer.sizeBytes < blob.sizeBytes) {
      const part = head && (await rest.some(blob.sizeBytes - writer.sizeBytes));
      if (!part) throw new ImageError('ImagePull', `${node.nodeName} has stopped sending blob ${blob.digest}`);
      writer.write(part);
    }
  } finally {
    ended.abort();
  }

  if (writer.digest() === blob.digest) return;
  writer.reset();
  throw new ImageError('ImagePull', `digest mismatch for blob ${blob.digest} from ${node.nodeName}`);
}
