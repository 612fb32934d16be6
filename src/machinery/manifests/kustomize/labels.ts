/** Labels, annotations, images and numbers of pods for all objects. Pure. */
import { isObject, type JsonObject } from '../../../lib/json.ts';
import type { KubeObject } from '../../types.ts';
import { changedAt, podPathOf } from './item.ts';

const templated = new Set(['Deployment', 'ReplicaSet', 'ReplicationController', 'DaemonSet', 'StatefulSet', 'Job']);

/** Where the labels of pods are, beside those of the object. */
function templatesOf(kind: string): string[] {
  if (kind === 'CronJob') return ['spec/jobTemplate/metadata', 'spec/jobTemplate/spec/template/metadata'];
  return templated.has(kind) ? ['spec/template/metadata'] : [];
}

/** Those that are made where they are missing, and those that only grow. */
function selectorsOf(kind: string): { made: string[]; grown: string[] } {
  const pod = podPathOf(kind);
  const term = 'labelSelector/matchLabels';
  const affine = ['podAffinity', 'podAntiAffinity'].flatMap((one) => [
    `${pod}/affinity/${one}/preferredDuringSchedulingIgnoredDuringExecution/podAffinityTerm/${term}`,
    `${pod}/affinity/${one}/requiredDuringSchedulingIgnoredDuringExecution/${term}`,
  ]);
  const aboutPods = [...affine, `${pod}/topologySpreadConstraints/${term}`];
  switch (kind) {
    case 'Service':
    case 'ReplicationController':
      return { made: ['spec/selector'], grown: [] };
    case 'Deployment':
    case 'StatefulSet':
      return { made: ['spec/selector/matchLabels'], grown: aboutPods };
    case 'ReplicaSet':
    case 'DaemonSet':
      return { made: ['spec/selector/matchLabels'], grown: [] };
    case 'Job':
    case 'PodDisruptionBudget':
      return { made: [], grown: ['spec/selector/matchLabels'] };
    case 'CronJob':
      return { made: [], grown: ['spec/jobTemplate/spec/selector/matchLabels'] };
    case 'NetworkPolicy':
      return {
        made: [],
        grown: ['podSelector', 'ingress/from/podSelector', 'egress/to/podSelector'].map((path) => `spec/${path}/matchLabels`),
      };
    default:
      return { made: [], grown: [] };
  }
}

type Texts = Readonly<Record<string, string>>;
const joined = (more: Texts) => (found: unknown) => ({ ...(isObject(found) ? found : {}), ...more });

export interface LabelPlaces {
  selectors: boolean;
  templates: boolean;
}

export function withLabels(object: KubeObject, labels: Texts, { selectors, templates }: LabelPlaces): KubeObject {
  const { kind } = object;
  let next = changedAt(object, 'metadata/labels', joined(labels), true);
  if (selectors || templates) {
    for (const path of templatesOf(kind)) next = changedAt(next, `${path}/labels`, joined(labels), true);
    if (kind === 'StatefulSet') {
      next = changedAt(next, 'spec/volumeClaimTemplates', (claims) =>
        Array.isArray(claims) ? claims.map((claim) => changedAt(claim, 'metadata/labels', joined(labels), true)) : claims,
      );
    }
  }
  if (!selectors) return next;
  const { made, grown } = selectorsOf(kind);
  for (const path of made) next = changedAt(next, path, joined(labels), true);
  for (const path of grown) next = changedAt(next, path, joined(labels));
  return next;
}

export function withAnnotations(object: KubeObject, annotations: Texts): KubeObject {
  return ['metadata', ...templatesOf(object.kind)].reduce(
    (next, path) => changedAt(next, `${path}/annotations`, joined(annotations), true),
    object,
  );
}

export interface ImageChange {
  name: string;
  newName?: string;
  newTag?: string;
  digest?: string;
}

/** Changes the images in all containers, also those of kinds that users define. */
export function withImages<T>(value: T, images: readonly ImageChange[]): T {
  if (Array.isArray(value)) return value.map((item) => withImages(item, images)) as T;
  if (!isObject(value)) return value;
  const entries = Object.entries(value).map(([key, member]): [string, unknown] => {
    if (!['containers', 'initContainers'].includes(key) || !Array.isArray(member)) return [key, withImages(member, images)];
    return [
      key,
      member.map((one) =>
        isObject(one) && typeof one.image === 'string' ? { ...one, image: changedImage(one.image, images) } : one,
      ),
    ];
  });
  return Object.fromEntries(entries) as JsonObject as T;
}

function changedImage(image: string, images: readonly ImageChange[]): string {
  const [, name = image, tag = '', digest = ''] = /^(.*?)(:[^/:@]+)?(@.+)?$/.exec(image) ?? [];
  const change = images.find((one) => one.name === name);
  if (!change) return image;
  const version = change.digest ? `@${change.digest}` : change.newTag ? `:${change.newTag}` : `${tag}${digest}`;
  return `${change.newName ?? name}${change.digest && change.newTag ? `:${change.newTag}` : ''}${version}`;
}

const counted = new Set(['Deployment', 'ReplicaSet', 'ReplicationController', 'StatefulSet']);

export function withReplicas(object: KubeObject, count: number): KubeObject {
  return counted.has(object.kind) ? changedAt(object, 'spec/replicas', () => count, true) : object;
}
