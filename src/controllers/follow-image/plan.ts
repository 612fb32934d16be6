/** When a workload's tags are looked at, by which pod, and what happens when they have moved. Pure. */
import { durationMs } from '../../machinery/duration.ts';
import { followedDigests, followedImagesAnnotation, type MovedTag } from '../../machinery/pods/followed-images.ts';
import { labelSelectorMatches } from '../../machinery/selectors.ts';
import type { LabelSelector, Pod, PodTemplateSpec } from '../../machinery/types.ts';
import { podCondition } from '../pod-state.ts';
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

/** The newest pod that is ready: it most likely has the present template. */
export function askedPod({ spec }: Workload, pods: readonly Pod[]): Pod | undefined {
  const selector = spec?.selector as LabelSelector | undefined;
  const createdAt = ({ metadata }: Pod) => metadata.creationTimestamp ?? '';
  return pods
    .filter((pod) => {
      const { metadata, spec: own } = pod;
      const isUp = own?.nodeName && !metadata.deletionTimestamp && podCondition(pod, 'Ready')?.status === 'True';
      return isUp && labelSelectorMatches(selector, metadata.labels);
    })
    .sort((a, b) => (createdAt(a) < createdAt(b) ? 1 : -1))[0];
}

/** Tags for which the template was not changed yet. */
export function newlyMoved({ spec }: Workload, moved: readonly MovedTag[]): MovedTag[] {
  const known = followedDigests({ metadata: metadataOf(spec?.template) });
  return moved.filter(({ image, digest }) => known[image] !== digest);
}

/** The workload with a template whose pods need these images. */
export function withImages(workload: Workload, moved: readonly MovedTag[]): Workload {
  const { spec } = workload;
  if (!spec) return workload;
  const metadata = metadataOf(spec.template);
  const { containers = [], initContainers = [] } = spec.template.spec ?? {};
  const used = new Set([...containers, ...initContainers].map(({ image }) => image));
  const digests = { ...followedDigests({ metadata }), ...Object.fromEntries(moved.map(({ image, digest }) => [image, digest])) };
  // The digests are kept without images of earlier templates.
  const present = Object.fromEntries(Object.entries(digests).filter(([image]) => used.has(image)));
  const annotations = { ...metadata.annotations, [followedImagesAnnotation]: canonical(present) };
  return { ...workload, spec: { ...spec, template: { ...spec.template, metadata: { ...spec.template.metadata, annotations } } } };
}

const metadataOf = (template: PodTemplateSpec | undefined) => ({ name: '', ...template?.metadata });
