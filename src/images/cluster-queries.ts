/** Queries the API server for what the cluster knows about an image. */
import { text as textOf } from 'node:stream/consumers';
import { socketGet } from '../machinery/client/socket-get.ts';
import type { StandIn } from '../machinery/pods/stored-images.ts';
import {
  type CachedTag,
  cachedTagPath,
  type ImageNodes,
  imageNodesPath,
  type NamedImage,
  namedImagePath,
} from '../machinery/pods/tag-digests.ts';

/** The `repository@sha256:…` that a registry resolved this tag to for the cluster. Takes normalized names. */
export type ReadTag = (image: string, signal: AbortSignal) => Promise<string | undefined>;

export const tagReader =
  (apiSocket: string): ReadTag =>
  async (image, signal) => {
    const response = await socketGet(apiSocket, `${cachedTagPath}?image=${encodeURIComponent(image)}`, 'the API server', signal);
    return (JSON.parse(await textOf(response)) as CachedTag).digest;
  };

/** `pod` is NAMESPACE/NAME. An API server of 1.3.0 allows any stored image. */
export type ReadStandIn = (query: { pod: string; container: string }, signal: AbortSignal) => Promise<StandIn>;

export const standInReader =
  (apiSocket: string): ReadStandIn =>
  async (query, signal) => {
    const response = await socketGet(apiSocket, `${cachedTagPath}?${new URLSearchParams(query)}`, 'the API server', signal);
    return JSON.parse(await textOf(response)) as StandIn;
  };

/** The nodes whose Node objects list the image. Takes normalized names. */
export type ReadImageNodes = (image: string, signal: AbortSignal) => Promise<readonly string[]>;

export const imageNodesReader =
  (apiSocket: string): ReadImageNodes =>
  async (image, signal) => {
    const response = await socketGet(apiSocket, `${imageNodesPath}?image=${encodeURIComponent(image)}`, 'the API server', signal);
    return (JSON.parse(await textOf(response)) as ImageNodes).nodes;
  };

/** Whether any workload of the cluster names the image by one of these normalized names. */
export type IsImageNamed = (names: readonly string[], signal: AbortSignal, only?: 'batch/cronjobs') => Promise<boolean>;

export const namedImageReader =
  (apiSocket: string): IsImageNamed =>
  async (names, signal, only) => {
    const query = new URLSearchParams(names.map((name): [string, string] => ['image', name]));
    if (only) query.set('only', only);
    const response = await socketGet(apiSocket, `${namedImagePath}?${query}`, 'the API server', signal);
    return (JSON.parse(await textOf(response)) as NamedImage).isNamed;
  };
