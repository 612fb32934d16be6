/** Turns an object of another cluster into one to create here, and says what will be different. Pure. */
import { asNew, builtInKind, isAccountToken } from '../history/restore/restored-object.ts';
import { isFinished } from '../history/restore/skipped-objects.ts';
import { type HelmChart, isHelmChart } from '../machinery/helm/helm-charts.ts';
import type { IngressClass, Job, PersistentVolume, PersistentVolumeClaim, StorageClass } from '../machinery/kinds/kind-types.ts';
import type { KubeObject, Node, Secret, Service } from '../machinery/kinds/types.ts';
import { defaultClassAnnotation } from '../machinery/objects/storage-classes.ts';
import { matchesRequired } from '../machinery/pods/node-affinity.ts';
import { ignoredConfiguration } from '../machinery/settings/replaced-add-ons.ts';
import { localProvisioner } from '../machinery/volumes/local.ts';
import { dropReplacedClass } from './addresses.ts';
import { type Entry, importedFrom } from './archive.ts';
import { podSpecOf } from './claim-users.ts';
import type { ServingClass } from './plan-types.ts';
import { hostPathOf, isLocalPathProvisioner } from './source-volumes.ts';
import type { StorageMapping } from './storage-mapping.ts';

/** The annotation of a finished Job that is suspended until it has its status again. */
export const awaitsStatus = 'kontiki.io/awaits-status';

/** No controller would remove these here. */
const foreignFinalizer =
  /^(wrangler\.cattle\.io\/on-helm-|svccontroller\.k3s\.cattle\.io\/|service\.kubernetes\.io\/load-balancer-cleanup$)/;

export interface ConversionContext {
  exportId: string;
  storage: StorageMapping;
  /** The IngressClasses that the built-in controller takes over. */
  builtInClasses: readonly string[];
  replacesLoadBalancer: boolean;
  /** The object is a PVC whose data is copied. */
  isCopied: boolean;
}

export function converted(entry: Entry, context: ConversionContext): KubeObject {
  const { exportId, storage, builtInClasses, replacesLoadBalancer, isCopied } = context;
  const object = asNew({ kind: entry.resource, object: entry.object });
  const { metadata } = object;
  const kind = builtInKind(object);
  const annotations: Record<string, string> = { ...metadata.annotations, [importedFrom]: exportId };
  metadata.annotations = annotations;
  metadata.finalizers = metadata.finalizers?.filter((name) => !foreignFinalizer.test(name));

  if (isHelmChart(object)) {
    delete annotations['helmcharts.cattle.io/managed-by'];
    delete object.status;
  } else if (isAccountToken(object)) {
    delete (object as Secret).data?.['ca.crt'];
  } else if (kind === 'Job' && isFinished(entry.object)) {
    annotations[awaitsStatus] = 'true';
    (object as Job).spec!.suspend = true;
  } else if (kind === 'PersistentVolumeClaim' && !isCopied) {
    (object as PersistentVolumeClaim).spec!.volumeName = (entry.object as PersistentVolumeClaim).spec?.volumeName;
  } else if (kind === 'PersistentVolume') {
    shareVolume(object as PersistentVolume, entry.object as PersistentVolume);
  } else if (kind === 'StorageClass') {
    convertClass(object as StorageClass, storage.ofClass(object as StorageClass));
  } else if (kind === 'Service' && replacesLoadBalancer) {
    dropReplacedClass(object as Service);
  } else if (kind === 'IngressClass' && builtInClasses.includes(metadata.name)) {
    (object as IngressClass).spec = { controller: 'kontiki.io/ingress' };
    object.metadata = { name: metadata.name, annotations: { [importedFrom]: exportId } };
  }
  return object;
}

/** The source still has this storage, so deleting the PVC here must not erase it. A released volume stays released. */
function shareVolume({ spec = {} }: PersistentVolume, original: PersistentVolume): void {
  spec.persistentVolumeReclaimPolicy = 'Retain';
  if (original.status?.phase !== 'Bound') return;
  delete spec.claimRef?.uid;
  delete spec.claimRef?.resourceVersion;
}

function convertClass(storageClass: StorageClass, serving: ServingClass | undefined): void {
  // The target keeps its default.
  delete storageClass.metadata.annotations?.[defaultClassAnnotation];
  if (!serving) return;

  storageClass.provisioner = localProvisioner;
  storageClass.allowVolumeExpansion = true;
  storageClass.volumeBindingMode = 'WaitForFirstConsumer';
  delete storageClass.parameters;
  delete storageClass.mountOptions;
  delete storageClass.allowedTopologies;
  if (serving.parameters) storageClass.parameters = serving.parameters;
  if (serving.mountOptions) storageClass.mountOptions = serving.mountOptions;
}

/** What the user must know about an object of the source. `nodes` are those of the target. */
export function warningsOf(object: KubeObject, nodes: readonly Node[]): string[] {
  const kind = builtInKind(object);
  const ignored = ignoredConfiguration(object.kind, object);
  if (ignored) return [ignored.message];
  if (isHelmChart(object)) return chartWarnings(object);
  if (isAccountToken(object)) return ['it gets a new token'];
  if (kind === 'PersistentVolume') return [volumeWarning(object as PersistentVolume)];
  if (kind === 'StorageClass') return classWarnings(object as StorageClass);
  if (object.kind === 'ObjectBucketClaim') return ['the objects in its bucket are not copied'];
  if (!kind || isFinished(object)) return [];

  const restart = kind === 'Job' ? ['it has not finished, and starts from the beginning'] : [];
  return [...restart, ...podWarnings(object, nodes)];
}

function classWarnings({ metadata, provisioner }: StorageClass): string[] {
  const wasDefault = metadata.annotations?.[defaultClassAnnotation] === 'true' && !isLocalPathProvisioner(provisioner);
  return wasDefault ? ['it is not the default here, so a new PVC without a class may get only one replica'] : [];
}

function chartWarnings({ spec = {} }: HelmChart): string[] {
  const isOnServer = !spec.chartContent && spec.chart?.includes('%{KUBERNETES_API}%');
  return isOnServer ? ['its chart is a file on the k3s server: set spec.chartContent'] : [];
}

function volumeWarning(volume: PersistentVolume): string {
  const path = hostPathOf(volume);
  if (path) return `its data is not copied: put ${path} on its node before the import, or export with --with-pods`;
  return 'its data is not copied: it names the same storage as in the source, with the reclaim policy Retain';
}

function podWarnings(object: KubeObject, nodes: readonly Node[]): string[] {
  const pod = podSpecOf(object);
  if (!pod) return [];

  const warnings: string[] = [];
  const paths = pod.volumes?.flatMap(({ hostPath }) => hostPath?.path ?? []) ?? [];
  if (paths.length > 0) warnings.push(`its hostPath volumes are not copied: ${paths.join(', ')}`);

  const isNamed = ({ metadata }: Node) => metadata.name === pod.nodeName;
  if (pod.nodeName && object.kind !== 'Pod' && !nodes.some(isNamed)) warnings.push(`no node has the name ${pod.nodeName}`);

  const labels = Object.entries(pod.nodeSelector ?? {});
  const fits = ({ metadata }: Node) => labels.every(([key, value]) => metadata.labels?.[key] === value);
  if (labels.length > 0 && !nodes.some(fits))
    warnings.push(`no node has the labels ${labels.map((pair) => pair.join('=')).join(', ')}`);

  const required = pod.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution;
  if (required && !nodes.some((node) => matchesRequired(required.nodeSelectorTerms, node)))
    warnings.push('no node matches its required node affinity');

  for (const { image, imagePullPolicy } of [...(pod.initContainers ?? []), ...pod.containers]) {
    if (imagePullPolicy === 'Never') warnings.push(`the image ${image} is not copied: use kontiki image import`);
  }
  return warnings;
}
