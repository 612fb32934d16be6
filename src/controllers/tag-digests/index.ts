/**
 * Resolves the tags of running images at their registries, once per image. While a registry is down, a node can then fetch the
 * image from any peer without trusting it (docs/adr/0040-shared-images.md).
 */

import { BoundedMap } from '../../lib/collections/bounded-map.ts';
import { keyOf } from '../../machinery/client/informer.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import type { TaggedImage } from '../../machinery/pods/tag-digests.ts';
import * as r from '../../machinery/resources/resources.ts';
import { ifFound } from '../../machinery/values/status.ts';
import type { Controller, ControllerContext } from '../context.ts';
import { objectController } from '../queue-controller.ts';

/** Minimum delay before resolving a tag again, after the registry was down or the tag moved back. */
const againMs = 10 * 60_000;
/** Twice as many images as the store has digests for. Beyond this, the oldest are resolved again. */
const requestsMax = 10_000;

export function tagDigestsController(context: ControllerContext): Controller {
  const { client, clock, pods, options } = context;
  /** When an image may be resolved again, by image and digest. */
  const dueMs = new BoundedMap<string, number>('tag lookups', requestsMax);
  /** Each image's digest at its last successful lookup. */
  const last = new BoundedMap<string, string>('resolved tags', requestsMax);
  const controller = objectController(context, r.pods, { name: 'tag-digests', concurrency: 2, reconcile });
  const { queue } = controller;
  const leftMs = (one: Tagged) => Math.max(0, (dueMs.get(markOf(one)) ?? 0) - clock.monotonicMs());
  const newOf = (pod: Pod) => taggedImages(pod).filter(({ image, digest }) => last.get(image) !== digest);
  pods.onChange(({ type, object }) => {
    if (type === 'deleted' || !options.keepTag) return;
    const waits = newOf(object).map(leftMs);
    if (waits.length > 0) queue.addAfter(keyOf(object), Math.min(...waits));
  });

  async function reconcile(pod: Pod, signal: AbortSignal, key: string): Promise<void> {
    const { namespace } = pod.metadata;
    const images = newOf(pod).filter((one) => leftMs(one) === 0);
    if (images.length === 0) return;
    const names = (pod.spec?.imagePullSecrets ?? []).flatMap((secret) => secret.name || []);
    // Pods may name secrets that do not exist.
    const found = await Promise.all(names.map((name) => ifFound(client.get(r.secrets, name, { namespace, signal }))));
    const secrets = found.filter((secret) => secret !== undefined);
    for (const one of images) {
      const isKnown = await options.keepTag?.({ ...one, secrets });
      dueMs.set(markOf(one), clock.monotonicMs() + againMs);
      if (isKnown) last.set(one.image, one.digest);
      else queue.addAfter(key, againMs);
    }
  }

  return controller;
}

type Tagged = Pick<TaggedImage, 'image' | 'digest'>;

const markOf = ({ image, digest }: Tagged) => `${image} ${digest}`;

/** The pod's distinct images that are referenced by tag and came from a registry. */
export function taggedImages({ spec, status }: Pod): Tagged[] {
  const statuses = [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])];
  const found = new Map<string, Tagged>();
  for (const { name, imageID: digest = '' } of statuses) {
    if (!digest.includes('@')) continue;
    const container = [...(spec?.containers ?? []), ...(spec?.initContainers ?? [])].find((one) => one.name === name);
    const image = container?.image;
    if (image && !image.includes('@')) found.set(`${image} ${digest}`, { image, digest });
  }
  return [...found.values()];
}
