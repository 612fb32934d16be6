/** Recognizes the storage systems and load balancers of the source that built-ins replace. Pure. */
import { builtInKind } from '../history/restore/restored-object.ts';
import type { KubeObject } from '../machinery/kinds/types.ts';
import type { Entry } from './archive.ts';

export interface AddOn {
  name: string;
  /** The names of its objects, and of a namespace of its own. */
  names: RegExp;
  groups?: RegExp;
  /** Its CSI drivers, whose data is inside the source. Unset for a load balancer. */
  drivers?: RegExp;
  /** The workload that shows where it is installed. */
  operator: RegExp;
  /** Further objects that it creates in that namespace. */
  helpers?: RegExp;
  /** Its drivers also serve storage outside Kubernetes. */
  mayBeExternal?: boolean;
}

export const isLoadBalancer = ({ drivers }: AddOn): boolean => drivers === undefined;

export const addOns: readonly AddOn[] = [
  {
    name: 'longhorn',
    names: /\blonghorn\b/,
    groups: /(^|\.)longhorn\.io$/,
    drivers: /^driver\.longhorn\.io$/,
    operator: /^longhorn-manager$/,
    helpers: /^csi-(attacher|provisioner|resizer|snapshotter)$/,
  },
  {
    name: 'rook',
    names: /\brook-ceph\b/,
    groups: /(^|\.)(rook\.io|csi\.ceph\.io)$/,
    // Without a prefix, the driver is that of a Ceph cluster outside Kubernetes.
    drivers: /\.(rbd|cephfs|nfs|nvmeof)\.csi\.ceph\.com$/,
    operator: /^rook-ceph-operator$/,
    helpers: /^(csi-(rbd|cephfs|nfs)plugin|ceph-csi-|rook-csi-)/,
    mayBeExternal: true,
  },
  {
    name: 'linstor',
    names: /\b(linstor|piraeus)\b/,
    groups: /(^|\.)(piraeus\.io|linbit\.com)$/,
    drivers: /^linstor\.csi\.linbit\.com$/,
    operator: /^(linstor|(linstor|piraeus).*-cs)-controller$/,
    helpers: /^ha-controller$/,
    mayBeExternal: true,
  },
  {
    name: 'mayastor',
    names: /\bmayastor\b/,
    drivers: /^io\.openebs\.csi-mayastor$/,
    operator: /^(openebs|mayastor)-io-engine$/,
    helpers: /^openebs-(io-engine|agent-|api-rest|csi-(node|controller)|operator-diskpool|obs-callhome|etcd|nats)/,
  },
  { name: 'metallb', names: /\bmetallb\b/, groups: /(^|\.)metallb\.io$/, operator: /\bmetallb-speaker$/ },
  { name: 'kube-vip', names: /\bkube-vip\b/, operator: /^kube-vip(-ds|-cloud-provider)?$/ },
];

export const addOnOfDriver = (among: readonly AddOn[], driver = ''): AddOn | undefined =>
  among.find(({ drivers }) => drivers?.test(driver));

/** They hold data, or other objects name them. */
const keptKinds = ['Namespace', 'StorageClass', 'PriorityClass', 'PersistentVolume', 'PersistentVolumeClaim'];
/** They would install the add-on again, from any namespace. */
const installerKinds = ['HelmChart', 'HelmRelease', 'Application'];

const workloadsNamed = (name: RegExp, entries: readonly Entry[]): Entry[] =>
  entries.filter(({ resource, object }) => resource.group === 'apps' && name.test(object.metadata.name));

type CephCluster = KubeObject & { spec?: { external?: { enable?: boolean } } };

/** Such storage outlives the source, so its driver is imported like any other. */
export function hasExternalStorage({ mayBeExternal, operator, groups }: AddOn, entries: readonly Entry[]): boolean {
  if (!mayBeExternal) return false;

  const clusters = entries.filter(({ resource }) => resource.kind === 'CephCluster' && groups?.test(resource.group));
  if (clusters.length > 0) return clusters.every(({ object }) => (object as CephCluster).spec?.external?.enable);
  return workloadsNamed(operator, entries).length === 0;
}

export function objectsOfAddOn({ names, groups, drivers, operator, helpers }: AddOn, entries: readonly Entry[]): Entry[] {
  const homes = new Set(workloadsNamed(operator, entries).map(({ object }) => object.metadata.namespace));

  return entries.filter(({ resource, object }) => {
    const { name, namespace, ownerReferences = [] } = object.metadata;
    if (keptKinds.includes(builtInKind(object) ?? '')) return false;
    if (groups?.test(resource.group)) return true;

    const { driver = name } = object as KubeObject & { driver?: string };
    if (!namespace) return names.test(name) || groups?.test(name) || drivers?.test(driver);
    if (installerKinds.includes(object.kind) && names.test(name)) return true;
    if (isOwnNamespace(namespace, names)) return true;

    const isOwned = ownerReferences.some(({ apiVersion }) => groups?.test(apiVersion.split('/')[0]!));
    return homes.has(namespace) && (isOwned || names.test(name) || helpers?.test(name));
  });
}

/** `longhorn-system` is, but `longhorn-demo` is the user's. */
const isOwnNamespace = (namespace: string, names: RegExp): boolean =>
  names.exec(namespace)?.[0] === namespace.replace(/-(system|datastore)$/, '');
