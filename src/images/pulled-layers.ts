/**
 * Gets the layers of one pull. Each comes from a node that has stored it, else from one that is downloading it, else from the
 * registry. The bytes move in the pull's puller; this decides only where they come from.
 */
import { randomUUID } from 'node:crypto';
import { rm } from 'node:fs/promises';
import { abortable } from '../lib/async/deferred.ts';
import { errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logging/logger.ts';
import type { Clock } from '../lib/time/clock.ts';
import { receivedImageBytes } from '../machinery/metrics/agent-metrics.ts';
import { ImageError } from './errors.ts';
import type { FoundImage } from './image-search.ts';
import type { LayerStore, PackedLayer } from './layers/layer-store.ts';
import type { PullProgress } from './pull-progress.ts';
import type { Progress, Puller } from './puller/tasks.ts';
import { formatReference, type Reference, repositoryName } from './reference.ts';
import type { Endpoints } from './registry/endpoints.ts';
import { Download, type Downloads } from './sharing/downloads.ts';
import { follow, type Transfer } from './sharing/following.ts';
import { type Holder, type ImagePeerClient, type LayerPeers, peerTimeoutMs } from './sharing/image-peer-client.ts';
import { type ImagePeer, layerToken } from './sharing/messages.ts';

export interface PulledLayersOptions {
  reference: Reference;
  /** `away` is set if the registry was unreachable. */
  found: FoundImage & { away?: string };
  /** The offering node or the API has checked that the pull may have all of these layers. Otherwise nodes send only public ones. */
  isAuthorized: boolean;
  registry: Endpoints;
  layers: LayerStore;
  downloads: Downloads;
  puller: Puller;
  /** Unset: images are not shared. */
  peerClient?: ImagePeerClient;
  clock: Clock;
  logger: Logger;
}

/** How long to wait in another node's upload queue, with and without a registry to fall back on. */
const queueTimeoutMs = { withRegistry: 2_000, lastResort: 60_000 };
/** A blob's leader is a node that is downloading it, and relays what arrives. A download tries this many, then uses the registry. */
const leadersMax = 3;
/** A complete download stays this long for the nodes to which it was offered. */
const offeredMs = 5_000;

export class PulledLayers {
  /** The nodes that have sent parts of the image. */
  readonly nodes = new Set<string>();
  usedRegistry = false;
  /** From the network. */
  receivedBytes = 0;
  readonly #options: PulledLayersOptions;
  readonly #id = randomUUID();
  /** For each layer that was missing at the start: its compressed size, if known, how much of that has arrived, and from where. */
  readonly #missing = new Map<string, { sizeBytes: number; arrivedBytes: number; source?: string }>();
  #peers: Promise<LayerPeers> | undefined;

  constructor(options: PulledLayersOptions) {
    this.#options = options;
    const { config, known } = options.found;
    for (const [at, diffId] of config.diffIds.entries()) {
      const sizeBytes = known?.manifest.layers[at]?.sizeBytes ?? 0;
      if (!options.layers.has(diffId)) this.#missing.set(diffId, { sizeBytes, arrivedBytes: 0 });
    }
  }

  /** Undefined if no layer was missing. */
  progress(): PullProgress | undefined {
    if (this.#missing.size === 0) return undefined;

    const progress: PullProgress = { arrivedBytes: 0, totalBytes: 0 };
    for (const [diffId, { sizeBytes, arrivedBytes, source }] of this.#missing) {
      const isWhole = sizeBytes > 0 && (arrivedBytes > sizeBytes || this.#options.layers.has(diffId));
      progress.arrivedBytes += isWhole ? sizeBytes : arrivedBytes;
      progress.totalBytes += sizeBytes;
      if (source && !isWhole && arrivedBytes < sizeBytes) progress.source ??= source;
    }
    return progress;
  }

  /** Resolves as soon as the layer can be unpacked, which is usually before it has arrived. */
  async openLayer(at: number, signal: AbortSignal): Promise<PackedLayer> {
    const { reference, found, layers, downloads } = this.#options;
    const diffId = found.config.diffIds[at]!;
    const peers = await abortable(this.#findPeers(), signal);
    const copied = peers && (await this.#copyStored(diffId, peers, peers.holdersOf(diffId), signal));
    if (copied) return copied;

    const blob = found.known?.manifest.layers[at];
    if (!blob)
      throw new ImageError('ImagePull', `${formatReference(reference)}: layer ${diffId} is not available from any other node`);

    const download = new Download({ repository: repositoryName(reference), blob, diffId }, layers.temporaryPath());
    await layers.partials.take(download.id, download.file);
    downloads.add(download);
    try {
      // Another node may have stored the layer since the first query.
      const offers = await peers?.offersOf(download, signal);
      const stored = peers && offers && (await this.#copyStored(diffId, peers, offers.holders, signal));
      if (!stored) return this.#packedLayerOf(download, peers, offers?.leader);

      await this.#discard(download);
      return stored;
    } catch (error) {
      await this.#keepPartial(download);
      throw error;
    }
  }

  /** Queried once for the pull. */
  async #findPeers(): Promise<LayerPeers | undefined> {
    const { found, isAuthorized, peerClient } = this.#options;
    if (this.#missing.size === 0) return undefined;

    const waitMs = this.#isLastResort() ? queueTimeoutMs.withRegistry : peerTimeoutMs;
    const scope = { offered: found.by ? [found.by] : [], onlyPublic: !isAuthorized };
    // Other pulls may wait for these layers, so the end of this one must not fail the query.
    this.#peers ??= peerClient?.layers([...this.#missing.keys()], scope, waitMs, new AbortController().signal);
    return this.#peers;
  }

  /** Whether only other nodes can supply the layers: the registry is unreachable, or the manifest is unknown. */
  #isLastResort(): boolean {
    return this.#options.found.away !== undefined || !this.#options.found.known;
  }

  /** Undefined if none of these nodes can supply the layer. */
  async #copyStored(
    diffId: string,
    { streamsSocket, own }: LayerPeers,
    holders: readonly Holder[],
    signal: AbortSignal,
  ): Promise<PackedLayer | undefined> {
    if (holders.length === 0) return undefined;

    const { layers, puller } = this.#options;
    const file = layers.temporaryPath();
    const release = () => rm(file, { force: true });
    const isLastResort = this.#isLastResort();
    const waiting = { isLastResort, queueTimeoutMs: isLastResort ? queueTimeoutMs.lastResort : queueTimeoutMs.withRegistry };
    const onProgress = ({ receivedBytes }: Progress) =>
      this.#recordProgress(diffId, 'machines', receivedBytes, (this.#missing.get(diffId)?.arrivedBytes ?? 0) + receivedBytes);

    let sent: { sizeBytes: number; nodes: string[] } | undefined;
    try {
      sent = await puller.run(
        'copy',
        { pull: this.#id, streamsSocket, own, holders, diffId, file, ...waiting },
        signal,
        onProgress,
      );
    } finally {
      if (!sent) await release();
    }

    for (const node of sent?.nodes ?? []) this.nodes.add(node);
    return sent && { file, offsetBytes: 0, lengthBytes: sent.sizeBytes, release };
  }

  /** The layer store drives the download, by calling `complete`. */
  #packedLayerOf(download: Download, peers: LayerPeers | undefined, leader: ImagePeer | undefined): PackedLayer {
    const { downloads, clock, logger } = this.#options;
    const { file, wanted } = download;
    // Set before any other node can repeat its request.
    download.usesRegistry = !leader;

    let isComplete = false;
    const complete = async (signal: AbortSignal) => {
      await this.#complete(download, peers, leader, signal);
      isComplete = true;
    };
    const release = async (isVerified: boolean) => {
      if (!isComplete) return this.#keepPartial(download);
      if (isVerified) downloads.noteStored(download);
      if (!isVerified || !download.isOffered) return this.#discard(download);

      // The store deletes the file when it opens next.
      const report = (error: unknown) => logger.warn({ error }, 'failed to delete a downloaded layer');
      clock.setTimer(offeredMs, () => void this.#discard(download).catch(report));
    };
    return { file, offsetBytes: 0, lengthBytes: wanted.blob.sizeBytes, complete, release };
  }

  async #complete(download: Download, peers: LayerPeers | undefined, first: ImagePeer | undefined, signal: AbortSignal) {
    const { clock, logger } = this.#options;
    const fromRegistry = this.#transfer(download);
    const missingBytes = () => download.wanted.blob.sizeBytes - download.fileBytes;

    let leader = first;
    for (let tried = 1; peers && leader; tried++) {
      const fromNode = this.#transfer(download, { peers, node: leader });
      const followed = await follow({ fromNode, fromRegistry, missingBytes, clock }, signal);
      if (followed.outcome === 'complete') return;

      const why = followed.outcome === 'failed' ? errorMessage(followed.why) : 'the registry is faster';
      logger.info({ layer: download.wanted.diffId, node: leader.nodeName, why }, "stopped following another node's download");
      peers.exclude(leader);
      leader = tried < leadersMax ? (await peers.offersOf(download, signal)).leader : undefined;
    }

    download.usesRegistry = true;
    await fromRegistry(signal, () => {});
  }

  /** From the registry, unless a node is given. */
  #transfer(download: Download, from?: { peers: LayerPeers; node: ImagePeer }): Transfer {
    const { registry, puller } = this.#options;
    const { file, wanted } = download;
    const { blob, diffId } = wanted;

    return (signal, onReceived) => {
      const onProgress = ({ receivedBytes, fileBytes, endpoint }: Progress) => {
        download.fileBytes = fileBytes;
        this.#recordProgress(diffId, from ? 'machines' : 'registry', receivedBytes, fileBytes, from?.node.nodeName ?? endpoint);
        if (from && receivedBytes > 0) this.nodes.add(from.node.nodeName);
        onReceived(receivedBytes);
      };
      if (!from)
        return puller.run('download', { pull: this.#id, endpoints: registry.snapshot(), blob, file }, signal, onProgress);

      const { peers, node } = from;
      const query = { relay: download.id, token: layerToken(download.secret, { from: peers.own, to: node.id }) };
      return puller.run('relay', { streamsSocket: peers.streamsSocket, node, query, blob, file }, signal, onProgress);
    };
  }

  #recordProgress(
    diffId: string,
    from: 'machines' | 'registry',
    receivedBytes: number,
    arrivedBytes: number,
    source?: string,
  ): void {
    receivedImageBytes(from, receivedBytes);
    this.receivedBytes += receivedBytes;
    this.usedRegistry ||= from === 'registry';

    const missing = this.#missing.get(diffId);
    if (missing) Object.assign(missing, { arrivedBytes }, source && { source });
  }

  /** The pod's next attempt continues it. */
  async #keepPartial(download: Download): Promise<void> {
    this.#options.downloads.remove(download);
    download.end();
    await this.#options.layers.partials.keep(download.id, download.file);
  }

  async #discard(download: Download): Promise<void> {
    this.#options.downloads.remove(download);
    download.end();
    await rm(download.file, { force: true });
  }
}
