/** Which standby images a node should have, and what its Node says about them. Pure. */
import type { Node, Pod, Secret } from '../../machinery/kinds/types.ts';
import { type ImageState, imagesOf, type PodImage, type StandbyReport } from '../../machinery/pods/standby-images.ts';

/** For one node. Further images are left out. With their messages, these must fit into an annotation. */
const standbyImagesMax = 500;
/** Longer messages are cut. */
const messageLengthMax = 250;

export type PlannedImage = PodImage & { sizeBytes: number | undefined };

/** The distinct images of these pods, in their order. `host` is a pod's node. */
export function planImages(pods: readonly { pod: Pod; host: Node | undefined }[]): PlannedImage[] {
  const planned = new Map<string, PlannedImage>();
  for (const { pod, host } of pods) {
    for (const { imageId = '', ...image } of imagesOf(pod)) {
      const listed = host?.status?.images?.find(({ names }) => names?.includes(imageId));
      planned.set(image.key, { ...image, sizeBytes: listed ? Number(listed.sizeBytes ?? 0) : planned.get(image.key)?.sizeBytes });
    }
  }
  return [...planned.values()].slice(0, standbyImagesMax);
}

/** Only what a pull reads. A pod may name any Secret of its namespace. */
export function registryPartOf({ apiVersion, kind, metadata: { name, uid }, data = {} }: Secret): Secret {
  const entries = Object.entries(data).filter(([key]) => key === '.dockerconfigjson' || key === '.dockercfg');
  return { apiVersion, kind, metadata: { name, uid }, data: Object.fromEntries(entries) };
}

/** `failure`: why the agent has not responded. Then `known` is the previous report, and the images that it had are still there. */
export function reportOf(images: readonly PodImage[], known: Partial<StandbyReport>, failure?: string): StandbyReport {
  function stateOf(found: ImageState | undefined): ImageState {
    if (found?.state === 'ready') return { state: 'ready' };
    const message = failure ?? (found?.state === 'failed' ? String(found.message) : undefined);
    return message === undefined ? { state: 'pending' } : { state: 'failed', message: message.slice(0, messageLengthMax) };
  }
  return Object.fromEntries(images.map(({ key }) => [key, stateOf(known[key])]));
}
