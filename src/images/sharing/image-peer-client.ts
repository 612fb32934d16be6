/** Queries other nodes for images and layers, over the streams of the local peer thread. */

import { errorMessage } from '../../lib/errors.ts';
import { releasedLogFields } from '../../lib/logging/codecs.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Random } from '../../lib/random.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { ReadImageNodes, ReadTag } from '../cluster-queries.ts';
import type { Download } from './downloads.ts';
import {
  accessProof,
  type DownloadOffer,
  type HeldImage,
  type HeldLayers,
  type ImagePeer,
  type ImagePeers,
  type ImageQuery,
  layerToken,
  peersQuery,
} from './messages.ts';
import { type Offer, offerOf, trustedOffers } from './offer.ts';
import { queryPeer, queryPeerThread, type StreamResponse } from './peer-streams.ts';

export interface ImagePeerClientOptions {
  streamsSocket: string;
  /** Reads the digest that the cluster has recorded for a tag. */
  readTag: ReadTag;
  readImageNodes: ReadImageNodes;
  clock: Clock;
  random: Random;
  logger: Logger;
}

export interface WantedImage {
  /** Normalized. */
  name: string;
  /** The digest in its name. */
  digest: string | undefined;
  /** See secretsMarkOf. */
  secrets: string | undefined;
  /** There is no other source, so all nodes are queried if the likely ones do not suffice. */
  isLastResort: boolean;
}

/** A node that has stored a layer, with its uploads in progress. */
export interface Holder {
  node: ImagePeer;
  busy: number;
}

/** The other nodes, during one pull. */
export interface LayerPeers {
  streamsSocket: string;
  /** This node's transport identity. */
  own: string;
  /** As of the pull's start. */
  holdersOf(diffId: string): Holder[];
  /** Queries who has stored this download's layer since, and whose download it can follow. */
  offersOf(download: Download, signal: AbortSignal): Promise<{ holders: Holder[]; leader: ImagePeer | undefined }>;
  /** The node is not followed or queried again. */
  exclude(node: ImagePeer): void;
}

/** Nodes per query. In a larger cluster, those whose Nodes list the image come first. */
const requestsMax = 16;
/** Limit on unconnected nodes to try. In a large cluster more nodes list an image than are needed. */
const soughtMax = 16;
/** The API may be in the middle of a leader change. */
const tagMs = 5_000;
/** Timeout for other nodes when a registry is available too. */
export const peerTimeoutMs = 300;
/** Longer, since nodes that begin the same pull at once are busy, and a missed response costs a second download. */
const downloadTimeoutMs = 2_000;

export class ImagePeerClient {
  readonly #options: ImagePeerClientOptions;

  constructor(options: ImagePeerClientOptions) {
    this.#options = options;
  }

  /** The registry's last response for the tag: `repository@sha256:…`. Undefined if unknown. */
  async meaningOf(name: string, signal: AbortSignal): Promise<string | undefined> {
    try {
      return await this.#options.readTag(name, AbortSignal.any([signal, AbortSignal.timeout(tagMs)]));
    } catch (error) {
      signal.throwIfAborted();
      this.#options.logger.debug(
        { image: name, error: errorMessage(error) },
        'failed to look up the digest of a tag in the cluster',
      );
      return undefined;
    }
  }

  /** Only images that this host can run, that are proved to have the digest, and that these secrets may use. */
  async offers(wanted: WantedImage, waitMs: number, signal: AbortSignal): Promise<Offer[]> {
    const { name, digest, isLastResort } = wanted;
    const likely = await this.#listedBy(name, waitMs, signal);
    const { own, others } = await this.#nodes(signal, likely);
    const offers = await this.#offersOf(wanted, own, selectPeers(others, likely, this.#options.random), waitMs, signal);
    if (!isLastResort || (digest === undefined ? trustedOffers(offers) : offers).length > 0) return offers;
    const requested = new Set(offers.map(({ peer }) => peer.id));
    const more = (await this.#nodes(signal, new Set(), name)).others.filter(({ id }) => !requested.has(id));
    return [...offers, ...(await this.#offersOf(wanted, own, more, waitMs, signal))];
  }

  /** Nodes list only some of their images. */
  async #listedBy(name: string, waitMs: number, signal: AbortSignal): Promise<ReadonlySet<string>> {
    try {
      return new Set(await this.#options.readImageNodes(name, AbortSignal.any([signal, AbortSignal.timeout(waitMs)])));
    } catch (error) {
      signal.throwIfAborted();
      this.#options.logger.debug({ image: name, error: errorMessage(error) }, 'failed to look up which nodes have an image');
      return new Set();
    }
  }

  async #offersOf(
    { name, digest, secrets }: WantedImage,
    own: string,
    nodes: readonly ImagePeer[],
    waitMs: number,
    signal: AbortSignal,
  ): Promise<Offer[]> {
    const found = await this.#each(nodes, waitMs, signal, async (node, one) => {
      const proof = secrets === undefined ? {} : { proof: accessProof(secrets, { from: own, to: node.id }, name) };
      const { head } = await this.request<HeldImage>(node, { image: name, ...proof }, one);
      return head ? offerOf(node, head, digest) : undefined;
    });
    return found.flatMap(([, offer]) => offer ?? []);
  }

  /** Finds the nodes that have these layers, starting with those that offered the image. */
  async layers(
    diffIds: readonly string[],
    { offered, onlyPublic }: { offered: readonly ImagePeer[]; onlyPublic: boolean },
    waitMs: number,
    signal: AbortSignal,
  ): Promise<LayerPeers> {
    const likely = new Set(offered.map(({ nodeName }) => nodeName));
    const { own, others } = await this.#nodes(signal, likely);
    const requests = selectPeers(others, likely, this.#options.random);
    const found = await this.#each(requests, waitMs, signal, async (node, one) => {
      const layers = diffIds.map((diffId) => layerToken(diffId, { from: own, to: node.id }));
      return (await this.request<HeldLayers>(node, { layers, onlyPublic }, one)).head;
    });

    const holdersOf = (diffId: string) =>
      found.flatMap(([node, held]) => (held?.present.some((at) => diffIds[at] === diffId) ? [{ node, busy: held.busy }] : []));
    // A node that does not respond would delay each layer.
    const excluded = new Set<string>();
    const usable = (nodes: readonly ImagePeer[]) => nodes.filter(({ id }) => !excluded.has(id));
    const offersOf = async (download: Download, offersSignal: AbortSignal) => {
      const nodes = usable(requests);
      const responses = await this.#each(nodes, downloadTimeoutMs, offersSignal, async (node, one) => {
        return (await this.request<DownloadOffer>(node, { download: download.id }, one)).head?.state;
      });
      for (const node of nodes) if (!responses.some(([responder]) => responder === node)) excluded.add(node.id);

      const inState = (wanted: DownloadOffer['state']) => responses.flatMap(([node, state]) => (state === wanted ? [node] : []));
      const higher = others.filter(({ id }) => download.leaders.has(id));
      const [leader] = usable([...inState('downloading'), ...inState('waiting'), ...higher]);
      return { holders: inState('stored').map((node) => ({ node, busy: 0 })), leader };
    };
    return { streamsSocket: this.#options.streamsSocket, own, holdersOf, offersOf, exclude: ({ id }) => excluded.add(id) };
  }

  /** See queryPeer. */
  request<T>(node: ImagePeer, request: ImageQuery, signal: AbortSignal): Promise<StreamResponse<T>> {
    return queryPeer(this.#options.streamsSocket, node, request, signal);
  }

  /** See peersQuery. */
  async #nodes(signal: AbortSignal, likely: ReadonlySet<string>, image = ''): Promise<ImagePeers> {
    const sought = shuffled(likely, this.#options.random).slice(0, soughtMax);
    const responded = new AbortController();
    try {
      const request = `${peersQuery} ${sought.join()} ${image}`.trimEnd();
      const both = AbortSignal.any([signal, responded.signal]);
      return (await queryPeerThread<ImagePeers>(this.#options.streamsSocket, request, both)).head!;
    } catch (error) {
      signal.throwIfAborted();
      // The daemon is starting or stopping.
      this.#options.logger.debug({ error: errorMessage(error) }, 'failed to list the other nodes');
      return { own: '', others: [] };
    } finally {
      responded.abort();
    }
  }

  /** Collects the responses that arrive in time. */
  async #each<T>(
    nodes: readonly ImagePeer[],
    waitMs: number,
    signal: AbortSignal,
    request: (node: ImagePeer, signal: AbortSignal) => Promise<T>,
  ): Promise<[ImagePeer, T][]> {
    const { clock, logger } = this.#options;
    const over = new AbortController();
    const timer = clock.setTimer(waitMs, () => over.abort(new Error('request timed out')));
    try {
      const responses = nodes.map(async (node): Promise<[ImagePeer, T][]> => {
        try {
          return [[node, await request(node, AbortSignal.any([signal, over.signal]))]];
        } catch (error) {
          // This includes releases that do not support the query.
          logger.debug(
            releasedLogFields({ node: node.nodeName, error: errorMessage(error) }),
            'failed to query another node for its images',
          );
          return [];
        }
      });
      return (await Promise.all(responses)).flat();
    } finally {
      timer.cancel();
      // Closes the streams, which are not read to the end.
      over.abort(new Error('the request was canceled'));
      signal.throwIfAborted();
    }
  }
}

/** Likely nodes first, the rest in random order, so that concurrent requesters spread their load. */
export function selectPeers(nodes: readonly ImagePeer[], likely: ReadonlySet<string>, random: Random): ImagePeer[] {
  const mixed = shuffled(nodes, random);
  const isLikely = ({ nodeName }: ImagePeer) => likely.has(nodeName);
  return [...mixed.filter(isLikely), ...mixed.filter((node) => !isLikely(node))].slice(0, requestsMax);
}

function shuffled<T>(list: Iterable<T>, random: Random): T[] {
  const placed = Array.from(list, (item) => ({ item, rank: random.float() }));
  return placed.toSorted((a, b) => a.rank - b.rank).map(({ item }) => item);
}
