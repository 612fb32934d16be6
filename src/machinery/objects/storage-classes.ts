/** Which StorageClass and VolumeAttributesClass a PVC or PV names, and which is the default. Pure. */
import type { PersistentVolumeClaim, StorageClass } from '../kinds/kind-types.ts';
import type { Node } from '../kinds/types.ts';

/** The legacy form of `storageClassName`. */
export const classAnnotation = 'volume.beta.kubernetes.io/storage-class';

/** Kubernetes' description annotation, for any object. */
export const descriptionAnnotation = 'kubernetes.io/description';
export const defaultClassAnnotation = 'storageclass.kubernetes.io/is-default-class';
const defaultAnnotations = [defaultClassAnnotation, 'storageclass.beta.kubernetes.io/is-default-class'];

/** The StorageClass of a PVC or PV. Empty: none. */
export function storageClassOf({ metadata, spec }: Pick<PersistentVolumeClaim, 'metadata' | 'spec'>): string {
  return metadata.annotations?.[classAnnotation] ?? spec?.storageClassName ?? '';
}

/** False for an empty name too: that requests no class at all. */
export function namesNoClass({ metadata, spec }: Pick<PersistentVolumeClaim, 'metadata' | 'spec'>): boolean {
  return spec?.storageClassName == null && metadata.annotations?.[classAnnotation] === undefined;
}

/** The VolumeAttributesClasses that a PVC requests, has, or is changing to. */
export function attributesClassesOf({ spec, status }: PersistentVolumeClaim): string[] {
  const { currentVolumeAttributesClassName: current, modifyVolumeStatus } = status ?? {};
  const names = [spec?.volumeAttributesClassName, current, modifyVolumeStatus?.targetVolumeAttributesClassName];
  return [...new Set(names.filter((name): name is string => Boolean(name)))];
}

export function isDefaultClass({ metadata }: Pick<StorageClass, 'metadata'>): boolean {
  return defaultAnnotations.some((name) => metadata.annotations?.[name] === 'true');
}

/** The default class: the newest of several; of equally old ones, the first by name. */
export function defaultClassOf(classes: readonly StorageClass[]): StorageClass | undefined {
  const age = ({ metadata }: StorageClass) => metadata.creationTimestamp ?? '';
  const newest = (a: StorageClass, b: StorageClass) =>
    age(a) === age(b) ? (a.metadata.name < b.metadata.name ? -1 : 1) : age(a) > age(b) ? -1 : 1;
  return classes.filter(isDefaultClass).sort(newest)[0];
}

export function waitsForPod(storageClass: StorageClass | undefined): boolean {
  return storageClass?.volumeBindingMode === 'WaitForFirstConsumer';
}

/** Whether the class allows provisioning on this node. */
export function isAllowedOn({ allowedTopologies: terms = [] }: StorageClass, { metadata }: Pick<Node, 'metadata'>): boolean {
  const matches = ({ matchLabelExpressions = [] }: (typeof terms)[number]) =>
    matchLabelExpressions.every(({ key, values }) => values.includes(metadata.labels?.[key] ?? ''));
  return terms.length === 0 || terms.some(matches);
}
