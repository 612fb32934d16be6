/** Standby images: those that a node keeps for pods that may move to it (docs/adr/0134-standby-images.md). Pure. */
import { createHash } from 'node:crypto';
import { isObject } from '../../lib/collections/json.ts';
import type { Node, Pod, Secret } from '../kinds/types.ts';
import { jsonIn } from '../objects/annotation-json.ts';
import { listed } from '../values/words.ts';
import { requiredDigests } from './image-digests.ts';

/**
 * A request on the Node that runs the pods: their uids by target node, as JSON. A node may write its own Node, so on the target it
 * could request anyone's pull secrets.
 */
export const prefetchAnnotation = 'kontiki.io/prefetch-images';
/** The StandbyReport of a Node, as JSON. */
export const standbyAnnotation = 'kontiki.io/standby-images';

/** A Node lists only so many of its images, the largest. This is the kubelet's limit: more would make every Node large. */
export const nodeImagesMax = 50;

/** An image as a pod requests it. */
export interface PodImage {
  /** Identifies the other fields. A pod's replacement has the same keys. */
  key: string;
  namespace: string;
  reference: string;
  policy: string | undefined;
  /** See image-digests.ts. */
  requiredDigest: string | undefined;
  /** With the policy Always: the `repository@sha256:…` that the pod runs. */
  runningDigest: string | undefined;
  secretNames: string[];
}

/** What the leader sends to an agent. */
export interface StandbyImage extends Omit<PodImage, 'secretNames'> {
  secrets: Secret[];
  /** Its size on the pod's node, if that lists it. */
  sizeBytes: number | undefined;
}

export type ImageState = { state: 'ready' } | { state: 'pending' } | { state: 'failed'; message: string };
/** By the key of a PodImage. */
export type StandbyReport = Record<string, ImageState>;

/** The pod may move to the node. */
export interface Placement {
  pod: Pod;
  node: string;
}

/** The images of a pod's containers, init containers and image volumes. `imageId` is known once a container has started. */
export function imagesOf(pod: Pod): (PodImage & { imageId: string | undefined })[] {
  const { metadata, spec, status } = pod;
  const statuses = [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])];
  const ofContainers = [...(spec?.initContainers ?? []), ...(spec?.containers ?? [])].map((container) => ({
    reference: container.image,
    policy: container.imagePullPolicy,
    imageId: statuses.find(({ name }) => name === container.name)?.imageID,
  }));
  const ofVolumes = (spec?.volumes ?? []).map(({ image }) => ({
    reference: image?.reference,
    policy: image?.pullPolicy,
    imageId: undefined,
  }));

  const { namespace = '' } = metadata;
  const secretNames = (spec?.imagePullSecrets ?? []).flatMap(({ name }) => name || []);
  const required = requiredDigests(pod);
  return [...ofContainers, ...ofVolumes].flatMap(({ reference, policy, imageId }) => {
    if (!reference) return [];
    const runningDigest = policy === 'Always' && imageId?.includes('@') ? imageId : undefined;
    const requiredDigest = policy === 'Never' ? undefined : required[reference];
    const image = { namespace, reference, policy, requiredDigest, runningDigest, secretNames };
    return { ...image, imageId, key: createHash('sha256').update(JSON.stringify(image)).digest('hex').slice(0, 16) };
  });
}

/** The uids of this node's pods whose images each target should get. */
export function prefetchRequestOf(node: Node): Map<string, unknown[]> {
  const request = jsonIn(node, prefetchAnnotation);
  return new Map(Object.entries(isObject(request) ? request : {}).map(([name, uids]) => [name, Array.isArray(uids) ? uids : []]));
}

/** A merge patch for the Node that runs these pods. It replaces the previous request; without placements it withdraws it. */
export function prefetchPatch(placements: readonly Placement[]): object {
  const byTarget = [...Map.groupBy(placements, ({ node }) => node)];
  const request = Object.fromEntries(byTarget.map(([node, pods]) => [node, pods.map(({ pod }) => pod.metadata.uid)]));
  return { metadata: { annotations: { [prefetchAnnotation]: byTarget.length > 0 ? JSON.stringify(request) : null } } };
}

export function standbyReportOf(node: Node): Partial<StandbyReport> {
  const report = jsonIn(node, standbyAnnotation);
  return isObject(report) ? (report as StandbyReport) : {};
}

/** Whether the node has all images of the pod, and the pod may use them. It has failed only when nothing is pending any more. */
export function standbyState(pod: Pod, target: Node): ImageState {
  const report = standbyReportOf(target);
  const states = imagesOf(pod).map(({ key }): ImageState => report[key] ?? { state: 'pending' });
  return states.find(({ state }) => state === 'pending') ?? states.find(({ state }) => state !== 'ready') ?? { state: 'ready' };
}

/** What a drain still waits for. A failed download holds up nothing: the pod's own pull reports it. Neither does a pod that is gone. */
export function pendingImages(
  placements: readonly Placement[],
  nodes: readonly Node[],
  pods: readonly Pod[],
): string | undefined {
  const uids = new Set(pods.map(({ metadata }) => metadata.uid));
  const pending = nodes.filter((target) =>
    placements.some(
      ({ pod, node }) =>
        node === target.metadata.name && uids.has(pod.metadata.uid) && standbyState(pod, target).state === 'pending',
    ),
  );
  const names = pending.map(({ metadata }) => metadata.name);
  return names.length > 0 ? `images are downloaded to ${listed(names)}` : undefined;
}
