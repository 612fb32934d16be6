/**
 * A Compose container keeps its files when a new pod only starts it again (docs/adr/0052-compose-in-pods.md). The command lists the
 * former pods on the service's Service, which the scheduler and all agents can read, and which `down` deletes. Pure.
 */
import * as shape from '../../lib/files/shape.ts';
import type { KubeObject, Pod, Service } from '../kinds/types.ts';
import { jsonIn } from '../objects/annotation-json.ts';
import { composeProjectLabel, composeServiceLabel } from './anonymous-volumes.ts';

/** `KeptFiles` as JSON. */
export const keptFilesAnnotation = 'kontiki.io/compose-kept-files';

export interface FormerPod {
  uid: string;
  name: string;
  node: string;
  /** Those of its spec. */
  images: string[];
}

export interface KeptFiles {
  pods: FormerPod[];
  /** As for `up`: a container is created anew if its tag names another image by now. Otherwise it keeps its image. */
  followsTag: boolean;
}

const { string } = shape;
const keptFilesShape = shape.object({
  pods: shape.list(shape.object({ uid: string, name: string, node: string, images: shape.list(string) })),
  followsTag: shape.boolean,
});

/** A malformed annotation counts as absent. */
export function keptFilesOf(service: Service): KeptFiles | undefined {
  const value = jsonIn(service, keptFilesAnnotation);
  return keptFilesShape(value, '') === undefined ? (value as KeptFiles) : undefined;
}

/** Equal for the pods, workloads and Services of one Compose service. */
export function composeKeyOf({ metadata: { namespace, labels } }: KubeObject): string {
  return `${namespace}/${labels?.[composeProjectLabel]}/${labels?.[composeServiceLabel]}`;
}

/** Whether it is the Service that is named after a Compose service, with or without its project's prefix. */
export const holdsRecords = ({ metadata }: Service): boolean =>
  metadata.name.split('--').at(-1) === metadata.labels?.[composeServiceLabel];

const controllerKindOf = ({ metadata }: Pod) => metadata.ownerReferences?.find(({ controller }) => controller)?.kind;

/** Not the pod of `compose run`. */
export const isOfComposeService = (pod: Pod): boolean =>
  [composeProjectLabel, composeServiceLabel].every((key) => pod.metadata.labels?.[key]) && controllerKindOf(pod) !== undefined;

/** Its name ties it to its volumes, so it continues only the pod of that name. */
export const hasStableName = (pod: Pod): boolean => controllerKindOf(pod) === 'StatefulSet';

const imagesOf = ({ spec }: Pod) => spec!.containers.map(({ image = '' }) => image);

export const formerPodOf = (pod: Pod): FormerPod => ({
  uid: pod.metadata.uid!,
  name: pod.metadata.name,
  node: pod.spec!.nodeName!,
  images: imagesOf(pod),
});

/** The pods whose files `pod` may take over. */
export function predecessorsOf(pod: Pod, services: readonly Service[]): KeptFiles | undefined {
  const service = services.find((one) => holdsRecords(one) && composeKeyOf(one) === composeKeyOf(pod));
  const kept = service && isOfComposeService(pod) ? keptFilesOf(service) : undefined;
  const fits = ({ name, images }: FormerPod) =>
    images.join() === imagesOf(pod).join() && (!hasStableName(pod) || name === pod.metadata.name);
  return kept && { ...kept, pods: kept.pods.filter(fits) };
}
