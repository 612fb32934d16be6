/** When a workload's tags are looked at, by which pod, and what happens when they have moved. Pure. */
import { isReady } from '../../machinery/conditions.ts';
import { durationMs } from '../../machinery/duration.ts';
import { followedDigests, followedImagesAnnotation, type MovedTag } from '../../machinery/pods/followed-images.ts';
import { labelSelectorMatches } from '../../machinery/selectors.ts';
import type { LabelSelector, Pod, PodTemplateSpec } from '../../machinery/types.ts';
import { canonical } from '../same.ts';
import type { Workload } from '../workload.ts';

/** How often the tags are looked at, such as `10m`. */
export const followAnnotation = 'kontiki.io/follow-image';
const intervalMsMin = 60_000;

/** Milliseconds between two looks. Undefined: the workload does not follow its images; 0: what it says is no time. */
export function intervalOf({ metadata }: Workload): number | undefined {
  const text = metadata.annotations?.[followAnnotation];
  if (text === undefined) return undefined;
  const ms = durationMs(text);
  return ms > 0 ? Math.max(ms, intervalMsMin) : 0;
}

/** More different images at once are a rollout, which ends by itself. */
const askedPodsMax = 10;

/**
 * One pod for each combination of images that the workload's pods run, since a pod that started later may have pulled a newer image. Of
 * equal pods it is the newest one that is ready: its node most likely answers.
 */
export function askedPods({ spec }: Workload, pods: readonly Pod[]): Pod[] {
  const selector = spec?.selector as LabelSelector | undefined;
  const statusesOf = ({ status }: Pod) => [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])];
  const hasPulled = (pod: Pod) => isReady(pod) || statusesOf(pod).some(({ imageID }) => imageID);
  const rank = (pod: Pod) => `${Number(isReady(pod))} ${pod.metadata.creationTimestamp}`;
  const candidates = pods
    .filter(({ metadata }) => !metadata.deletionTimestamp && labelSelectorMatches(selector, metadata.labels))
    .filter((pod) => pod.spec?.nodeName && !/Succeeded|Failed/.test(pod.status?.phase ?? '') && hasPulled(pod))
    .sort((a, b) => (rank(a) < rank(b) ? 1 : -1));
  const groups = Map.groupBy(candidates, (pod) =>
    statusesOf(pod)
      .map(({ name, imageID }) => `${name}=${imageID}`)
      .join(),
  );
  return [...groups.values()].map(([first]) => first as Pod).slice(0, askedPodsMax);
}

/** Tags of the template for which it was not changed yet, each once. Pods may have others: injected ones, and those of an old template. */
export function newlyMoved({ spec }: Workload, moved: readonly MovedTag[]): MovedTag[] {
  const known = followedDigests({ metadata: metadataOf(spec?.template) });
  const used = imagesOf(spec?.template);
  const unique = new Map(moved.map((one) => [one.image, one]));
  return [...unique.values()].filter(({ image, digest }) => used.has(image) && known[image] !== digest);
}

/** The workload with a template whose pods need these images. */
export function withImages(workload: Workload, moved: readonly MovedTag[]): Workload {
  const { spec } = workload;
  if (!spec) return workload;
  const metadata = metadataOf(spec.template);
  const used = imagesOf(spec.template);
  const digests = { ...followedDigests({ metadata }), ...Object.fromEntries(moved.map(({ image, digest }) => [image, digest])) };
  // The digests are kept without images of earlier templates.
  const present = Object.fromEntries(Object.entries(digests).filter(([image]) => used.has(image)));
  const annotations = { ...metadata.annotations, [followedImagesAnnotation]: canonical(present) };
  return { ...workload, spec: { ...spec, template: { ...spec.template, metadata: { ...spec.template.metadata, annotations } } } };
}

function imagesOf(template: PodTemplateSpec | undefined): Set<string | undefined> {
  const { containers = [], initContainers = [] } = template?.spec ?? {};
  return new Set([...containers, ...initContainers].map(({ image }) => image));
}

const metadataOf = (template: PodTemplateSpec | undefined) => ({ name: '', ...template?.metadata });
