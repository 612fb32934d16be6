/** Prefixes, suffixes, namespaces and hashes of names, and the fields of other objects that must follow. Pure. */
import { isObject, type JsonObject } from '../../../lib/json.ts';
import type { KubeObject } from '../../types.ts';
import { changedAt, type Item, podPathOf } from './item.ts';

/** Built-in kinds that are in no namespace. Others are taken for namespaced, as kustomize does. */
const clusterWide = new Set(
  `APIService CertificateSigningRequest ClusterRole ClusterRoleBinding ClusterTrustBundle ComponentStatus CSIDriver CSINode
  CustomResourceDefinition DeviceClass FlowSchema IngressClass IPAddress MutatingAdmissionPolicy MutatingAdmissionPolicyBinding
  MutatingWebhookConfiguration Namespace Node PersistentVolume PriorityClass PriorityLevelConfiguration ResourceSlice RuntimeClass
  ServiceCIDR StorageClass StorageVersionMigration ValidatingAdmissionPolicy ValidatingAdmissionPolicyBinding
  ValidatingWebhookConfiguration VolumeAttachment VolumeAttributesClass`.split(/\s+/),
);
/** Their names mean something to others. */
const unprefixed = new Set(['APIService', 'CustomResourceDefinition', 'Namespace']);

function renamed(item: Item, name: string): Item {
  const { object, names } = item;
  return { ...item, object: { ...object, metadata: { ...object.metadata, name } }, names: [...names, name] };
}

export function withAffixes(item: Item, prefix: string, suffix: string): Item {
  if (unprefixed.has(item.object.kind)) return item;
  return renamed(item, `${prefix}${item.object.metadata.name}${suffix}`);
}

export function inNamespace(item: Item, namespace: string): Item {
  const { object } = item;
  if (object.kind === 'Namespace') return renamed(item, namespace);
  const { metadata } = object;
  let next: KubeObject = clusterWide.has(object.kind) ? object : { ...object, metadata: { ...metadata, namespace } };
  if (object.kind === 'APIService') next = changedAt(next, 'spec/service/namespace', () => namespace);
  if (object.kind === 'CustomResourceDefinition') {
    next = changedAt(next, 'spec/conversion/webhook/clientConfig/service/namespace', () => namespace);
  }
  if (object.kind.endsWith('RoleBinding')) {
    // The others follow the account that they name, if it is here.
    const isDefault = (one: unknown) => isObject(one) && one.kind === 'ServiceAccount' && one.name === 'default';
    next = changedAt(next, 'subjects', (subjects) =>
      Array.isArray(subjects) ? subjects.map((one) => (isDefault(one) ? { ...one, namespace } : one)) : subjects,
    );
  }
  return { ...item, object: next };
}

export const withHash = (item: Item, hash: string): Item => renamed(item, `${item.object.metadata.name}-${hash}`);

/** What a pod refers to, below its spec. */
const ofPods: Record<string, readonly string[]> = {
  ConfigMap: [
    'volumes/configMap/name',
    'volumes/projected/sources/configMap/name',
    ...inContainers('env/valueFrom/configMapKeyRef/name', 'envFrom/configMapRef/name'),
  ],
  Secret: [
    'volumes/secret/secretName',
    'volumes/projected/sources/secret/name',
    'imagePullSecrets/name',
    ...inContainers('env/valueFrom/secretKeyRef/name', 'envFrom/secretRef/name'),
  ],
  ServiceAccount: ['serviceAccountName'],
  PersistentVolumeClaim: ['volumes/persistentVolumeClaim/claimName'],
  PriorityClass: ['priorityClassName'],
};

function inContainers(...paths: string[]): string[] {
  return paths.flatMap((path) => [`containers/${path}`, `initContainers/${path}`]);
}

const service = { Service: ['spec/rules/http/paths/backend/service/name', 'spec/defaultBackend/service/name'] };

/** What objects of other kinds refer to. */
const ofObjects: Record<string, Record<string, readonly string[]>> = {
  StatefulSet: { Service: ['spec/serviceName'], StorageClass: ['spec/volumeClaimTemplates/spec/storageClassName'] },
  Ingress: { ...service, Secret: ['spec/tls/secretName'], IngressClass: ['spec/ingressClassName'] },
  HTTPRoute: { Service: ['spec/rules/backendRefs/name'] },
  APIService: { Service: ['spec/service/name'] },
  ValidatingWebhookConfiguration: { Service: ['webhooks/clientConfig/service/name'] },
  MutatingWebhookConfiguration: { Service: ['webhooks/clientConfig/service/name'] },
  ServiceAccount: { Secret: ['imagePullSecrets/name'] },
  PersistentVolumeClaim: { PersistentVolume: ['spec/volumeName'], StorageClass: ['spec/storageClassName'] },
  PersistentVolume: { StorageClass: ['spec/storageClassName'] },
};

/** Objects that name their target by its kind. */
const targets: Record<string, string> = {
  HorizontalPodAutoscaler: 'spec/scaleTargetRef',
  RoleBinding: 'roleRef',
  ClusterRoleBinding: 'roleRef',
};

/** Each reference to one of the items gets its present name. */
export function withReferences(items: readonly Item[]): Item[] {
  const byName = new Map<string, Item[]>();
  for (const item of items) {
    // Most have never had another name.
    if (new Set(item.names).size === 1) continue;
    for (const name of new Set(item.names)) {
      const key = `${item.object.kind}/${name}`;
      byName.set(key, [...(byName.get(key) ?? []), item]);
    }
  }
  if (byName.size === 0) return [...items];
  return items.map((item) => {
    const follow = (kind: string) => (name: unknown) => {
      const found = meant(byName.get(`${kind}/${name}`) ?? [], item);
      return found ? found.object.metadata.name : name;
    };
    return {
      ...item,
      object: followed(item.object, follow, (name) => meant(byName.get(`ServiceAccount/${name}`) ?? [], item, true)),
    };
  });
}

type Follow = (kind: string) => (name: unknown) => unknown;

function followed(object: KubeObject, follow: Follow, accountOf: (name: unknown) => Item | undefined): KubeObject {
  const { kind } = object;
  let next = object;
  const at = (path: string, of: string) => {
    next = changedAt(next, path, follow(of));
  };
  const pod = podPathOf(kind);
  if (pod) for (const [of, paths] of Object.entries(ofPods)) for (const path of paths) at(`${pod}/${path}`, of);
  for (const [of, paths] of Object.entries(ofObjects[kind] ?? {})) for (const path of paths) at(path, of);
  const target = targets[kind];
  if (target)
    next = changedAt(next, target, (one) => (isObject(one) ? { ...one, name: follow(String(one.kind))(one.name) } : one));
  if (!kind.endsWith('RoleBinding')) return next;
  return changedAt(next, 'subjects', (subjects) =>
    Array.isArray(subjects) ? subjects.map((one) => (isObject(one) ? withAccount(one, accountOf) : one)) : subjects,
  );
}

function withAccount(subject: JsonObject, accountOf: (name: unknown) => Item | undefined): JsonObject {
  const account = subject.kind === 'ServiceAccount' ? accountOf(subject.name) : undefined;
  if (!account) return subject;
  const { name, namespace } = account.object.metadata;
  return { ...subject, name, ...(namespace && { namespace }) };
}

/** The one of several with the same former name with which the referring object has come the longest way. */
function meant(found: readonly Item[], from: Item, anyNamespace = false): Item | undefined {
  const home = from.object.metadata.namespace;
  const near = found.filter(({ object }) => {
    const { namespace } = object.metadata;
    return anyNamespace || !namespace || !home || namespace === home;
  });
  const shared = ({ way }: Item) => way.filter((folder) => from.way.includes(folder)).length;
  return near.toSorted((a, b) => shared(b) - shared(a))[0];
}
