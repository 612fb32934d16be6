/** Decides which objects of another cluster are not imported. Pure. */
import { builtInKind } from '../history/restore/restored-object.ts';
import { isFinished, skipReason } from '../history/restore/skipped-objects.ts';
import { helmChartConfigs, helmCharts, isHelmChart, releaseNameOf } from '../machinery/helm/helm-charts.ts';
import type { PersistentVolume } from '../machinery/kinds/kind-types.ts';
import type { KubeObject, ReplicaSet } from '../machinery/kinds/types.ts';
import { clusterRoleBindings, deployments, ingressClasses, services } from '../machinery/resources/resources.ts';
import { type AddOn, addOnOfDriver, objectsOfAddOn } from './add-ons.ts';
import { type Entry, objectsOf, titleOf, typeOf } from './archive.ts';
import { objectsOfController, releaseOf } from './ingress-controllers.ts';
import { isLocalPathVolume } from './source-volumes.ts';

export type Omission =
  | NonNullable<ReturnType<typeof skipReason>>
  | 'system'
  | 'replaced'
  | 'add-on'
  | 'unserved'
  | 'unclaimed'
  | 'snapshot'
  | 'excluded'
  | 'kept'
  | 'identical';

const words = (text: string): ReadonlySet<string> => new Set(text.trim().split(/\s+/));

/** They describe the source's nodes, addresses or running processes. */
const systemTypes = words(`
  nodes leases.coordination.k8s.io csinodes.storage.k8s.io csistoragecapacities.storage.k8s.io resourceslices.resource.k8s.io
  ipaddresses.networking.k8s.io servicecidrs.networking.k8s.io certificatesigningrequests.certificates.k8s.io
  addons.k3s.cattle.io etcdsnapshotfiles.k3s.cattle.io`);

const systemTitles = [
  /^default\/services\/kubernetes$/,
  /^kube-public\/configmaps\/cluster-info$/,
  /^kube-system\/configmaps\/(extension-apiserver-authentication|kube-apiserver-legacy-.*|cluster-dns|k3s-etcd-snapshots)$/,
  /^kube-system\/configmaps\/(kubeadm|kubelet)-config$/,
  /^kube-system\/secrets\/(k3s-serving|.*\.node-password\.k3s|bootstrap-token-.*|kubeadm-certs)$/,
  /^kube-system\/serviceaccounts\/(svclb|bootstrap-signer|token-cleaner)$/,
  /^priorityclasses\.scheduling\.k8s\.io\/system-/,
  /^customresourcedefinitions\.apiextensions\.k8s\.io\/.*\.(k3s|helm)\.cattle\.io$/,
  /\.rbac\.authorization\.k8s\.io\/kubeadm:/,
];

/** A second DNS server, Service proxy or pod network would break the built-in one. */
const replacedTitles = [
  /^kube-system\/[^/]+\/(coredns|kube-dns|kube-proxy|metrics-server)$/,
  /^apiservices\.apiregistration\.k8s\.io\/v1beta1\.metrics\.k8s\.io$/,
  /\/daemonsets\.apps\/(kube-flannel-ds|calico-node|canal|cilium|cilium-envoy|kindnet|kube-router|weave-net)$/,
  /\/deployments\.apps\/(tigera-operator|calico-kube-controllers|calico-typha|cilium-operator)$/,
  // Without Cilium, it would only keep the address from its Gateway.
  /\/(services|endpoints|endpointslices\.discovery\.k8s\.io)\/cilium-gateway-/,
];

/** The files that k3s itself puts in its manifests directory. */
const packagedManifests = words(`
  ccm coredns local-storage rolebindings runtimes traefik aggregated-metrics-reader auth-delegator auth-reader
  metrics-apiservice metrics-server-deployment metrics-server-service resource-reader`);

const appliedByKind = 'objectset.rio.cattle.io/owner-gvk';
const appliedByName = 'objectset.rio.cattle.io/owner-name';

const keyOf = ({ name, namespace }: { name: string; namespace?: string }): string => `${namespace}/${name}`;

function isBootstrapped({ metadata: { labels = {}, annotations = {} } }: KubeObject): boolean {
  return (
    labels['kubernetes.io/bootstrapping'] === 'rbac-defaults' ||
    'kube-aggregator.kubernetes.io/automanaged' in labels ||
    annotations['apf.kubernetes.io/autoupdate-spec'] === 'true'
  );
}

/** Only the API server of k3s serves these charts. A user may have a traefik.yaml with another chart. */
const isPackagedChart = (object: KubeObject): boolean =>
  isHelmChart(object) && /%\{KUBERNETES_API\}%\/static\/charts\/traefik-/.test(object.spec?.chart ?? '');

type WebhookConfiguration = KubeObject & { webhooks?: { clientConfig: { service?: { name: string; namespace: string } } }[] };

export class Selection {
  /** The IngressClasses that the built-in controller takes over. */
  readonly builtInClasses: readonly string[];
  /** The objects of their controllers in the source, which hold the configuration that is lost. */
  readonly formerControllers: ReadonlySet<KubeObject>;
  readonly #addOns: readonly AddOn[];
  readonly #ofAddOns: ReadonlySet<KubeObject>;
  readonly #servicesOfAddOns: ReadonlySet<string>;
  readonly #packagedReleases: ReadonlySet<string>;
  readonly #controllerAccounts: ReadonlySet<string>;
  readonly #selectingServices: ReadonlySet<string>;
  readonly #pausedUids: ReadonlySet<string | undefined>;

  /** Built-ins replace `addOns`, and the controllers of `chosenClasses`. */
  constructor(entries: readonly Entry[], addOns: readonly AddOn[], chosenClasses: readonly string[]) {
    const charts = objectsOf(entries, helmCharts).filter(isPackagedChart);
    const bindings = objectsOf(entries, clusterRoleBindings).filter(isBootstrapped);
    const selecting = objectsOf(entries, services).filter(({ spec }) => spec?.selector);
    const paused = objectsOf(entries, deployments).filter(({ spec }) => spec?.paused);

    this.#packagedReleases = new Set(charts.map(({ metadata }) => keyOf(metadata)));
    this.#controllerAccounts = new Set(bindings.flatMap(({ subjects }) => subjects?.map(keyOf) ?? []));
    this.#selectingServices = new Set(selecting.map(({ metadata }) => keyOf(metadata)));
    this.#pausedUids = new Set(paused.map(({ metadata }) => metadata.uid));

    const classes = objectsOf(entries, ingressClasses);
    const chosen = classes.filter(({ metadata }) => chosenClasses.includes(metadata.name));
    const replaced = [
      ...addOns.flatMap((addOn) => objectsOfAddOn(addOn, entries).map(({ object }) => object)),
      ...chosen.flatMap((one) => objectsOfController(one, entries)),
    ];
    const takenOver = [...chosen, ...classes.filter((one) => this.#isPackaged(one))];
    const releases = new Set([...takenOver.flatMap((one) => releaseOf(one) ?? []), ...this.#packagedReleases]);
    this.builtInClasses = takenOver.map(({ metadata }) => metadata.name);
    this.formerControllers = new Set([
      ...takenOver.flatMap((one) => objectsOfController(one, entries)),
      ...entries.map(({ object }) => object).filter((object) => releases.has(releaseOf(object) ?? '')),
      ...objectsOf(entries, helmChartConfigs).filter(({ metadata }) => releases.has(keyOf(metadata))),
    ]);
    this.#addOns = addOns;
    this.#ofAddOns = new Set(replaced);
    this.#servicesOfAddOns = new Set(replaced.filter(({ kind }) => kind === 'Service').map(({ metadata }) => keyOf(metadata)));
  }

  /** Whether k3s has installed the object. */
  #isPackaged(object: KubeObject): boolean {
    const { namespace, annotations = {} } = object.metadata;
    const manifest = annotations[appliedByKind]?.endsWith('Kind=Addon') ? annotations[appliedByName] : undefined;
    if (manifest === 'traefik' || isHelmChart(object)) return isPackagedChart(object);
    if (manifest) return packagedManifests.has(manifest);

    const release = `${annotations['meta.helm.sh/release-namespace']}/${annotations['meta.helm.sh/release-name']}`;
    return this.#packagedReleases.has(release) || this.#packagedReleases.has(`${namespace}/${releaseNameOf(object)}`);
  }

  omissionOf(entry: Entry): Omission | undefined {
    const { resource, object } = entry;
    const title = titleOf(entry);
    const kind = builtInKind(object);
    // Manifests name these classes, so they are converted.
    if (kind === 'StorageClass' || kind === 'IngressClass') return skipReason(object);

    if (systemTypes.has(typeOf(resource)) || isBootstrapped(object) || systemTitles.some((one) => one.test(title)))
      return 'system';
    if (kind === 'ServiceAccount' && this.#controllerAccounts.has(keyOf(object.metadata))) return 'system';
    // A PVC holds the user's data, whoever has created it.
    if (kind === 'PersistentVolumeClaim') return skipReason(object);
    if (kind === 'PersistentVolume') return this.#isInsideSource(object as PersistentVolume) ? 'unclaimed' : undefined;
    if (this.#isPackaged(object) || replacedTitles.some((one) => one.test(title))) return 'replaced';
    if (kind === 'VolumeSnapshot' || kind === 'VolumeSnapshotContent') return 'snapshot';
    return this.#controllerOmission(object) ?? (this.#isOfAddOn(object) ? 'add-on' : undefined);
  }

  #isInsideSource(volume: PersistentVolume): boolean {
    return isLocalPathVolume(volume) || addOnOfDriver(this.#addOns, volume.spec?.csi?.driver) !== undefined;
  }

  /** A webhook without its server would refuse every request. */
  #isOfAddOn(object: WebhookConfiguration): boolean {
    const hooks = builtInKind(object) ? (object.webhooks ?? []) : [];
    const callsAddOn = hooks.some(({ clientConfig: { service } }) => service && this.#servicesOfAddOns.has(keyOf(service)));
    return callsAddOn || this.#ofAddOns.has(object);
  }

  #controllerOmission(object: KubeObject): Omission | undefined {
    const { labels = {}, annotations = {}, ownerReferences, deletionTimestamp } = object.metadata;
    const kind = builtInKind(object);
    const controller = ownerReferences?.find((owner) => owner.controller);
    const runsHelm = annotations[appliedByKind]?.endsWith('Kind=HelmChart') || controller?.kind === 'HelmChart';
    if (runsHelm || 'svccontroller.k3s.cattle.io/svcname' in labels) return 'generated';
    // Kubernetes before 1.33 does not label these.
    if (kind === 'Endpoints' && this.#selectingServices.has(keyOf(object.metadata))) return 'generated';
    if (deletionTimestamp) return 'terminating';

    // Helm or an operator would create a missing Job again, and it would run.
    if (kind === 'Job' && isFinished(object) && controller?.kind !== 'CronJob') return undefined;
    // A paused Deployment creates no ReplicaSet.
    if (kind === 'ReplicaSet' && this.#pausedUids.has(controller?.uid) && (object as ReplicaSet).spec?.replicas) return undefined;
    return skipReason(object);
  }
}
