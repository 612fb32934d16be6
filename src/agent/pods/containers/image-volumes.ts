/**
 * Volumes that are images: pulled by the same rules and with the same events as containers' images, mounted once for each pod, and kept
 * until the pod is gone. A container that mounts one waits for its image.
 */

import type { IdMapping } from '../../../host/linux/file-systems/user-namespaces.ts';
import type { ImageStore } from '../../../images/index.ts';
import type { Container, Pod, Volume } from '../../../machinery/kinds/types.ts';
import type { ImagePuller } from './image-puller.ts';

/** The volume's id in the image store, where a container's root has the container's id. Those contain no dot. */
export function imageVolumeId(podUid: string, volume: string): string {
  return `${imageVolumePrefix(podUid)}${volume}`;
}

export function imageVolumePrefix(podUid: string): string {
  return `${podUid}.`;
}

export interface ImageVolumesContext {
  pod: Pod;
  images: ImageStore;
  puller: ImagePuller;
  /** See WantedImage. */
  firstRunOf: string | undefined;
  mapping: IdMapping | undefined;
  signal: AbortSignal;
}

/** Mounts the image volumes of a container. Rejects with ContainerWaiting when an image is not available now. */
export async function mountImageVolumes(context: ImageVolumesContext, container: Container): Promise<void> {
  const { pod, images, puller, firstRunOf, mapping, signal } = context;
  for (const { name, image: source } of imageVolumesOf(pod)) {
    if (!container.volumeMounts?.some((mount) => mount.name === name)) continue;
    const id = imageVolumeId(pod.metadata.uid!, name);
    if (await images.mountedRoot(id)) continue;
    const { reference = '', pullPolicy } = source;
    const image = await puller.ensure(pod, { reference, policy: pullPolicy, firstRunOf }, signal);
    await images.mountRoot(id, image, { readOnly: true, ...(mapping ? { mapping } : {}) });
  }
}

export function imageVolumesOf({ spec }: Pod): (Volume & Required<Pick<Volume, 'image'>>)[] {
  return (spec?.volumes ?? []).filter((volume): volume is Volume & Required<Pick<Volume, 'image'>> => !!volume.image);
}
