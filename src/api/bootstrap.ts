/** Creates the default objects of every cluster: system namespaces, roles and the `kubernetes` Service. */
import { createHash } from 'node:crypto';
import { attempts } from '../lib/async/attempts.ts';
import type { Client } from '../machinery/client/client.ts';
import { helmGroup } from '../machinery/helm/helm-charts.ts';
import type { Service } from '../machinery/kinds/types.ts';
import { networkAttachmentGroup } from '../machinery/network/network-attachments.ts';
import {
  defaultClassAnnotation,
  descriptionAnnotation as description,
  isDefaultClass,
} from '../machinery/objects/storage-classes.ts';
import {
  customResourceDefinitions,
  ingressClasses,
  namespaces,
  priorityClasses,
  serviceAccounts,
  serviceCidrs,
  services,
  storageClasses,
} from '../machinery/resources/resources.ts';
import { isReason, unless } from '../machinery/values/status.ts';
import { localClassName, localProvisioner } from '../machinery/volumes/local.ts';
import { mirroredClassName, replicasParameter } from '../machinery/volumes/mirrored.ts';
import { snapshotGroup } from '../machinery/volumes/snapshots.ts';
import { ingressController, isDefaultAnnotation, isDefaultIngressClass } from '../routing/ingress/classes.ts';
import { reconcileDefaultRoles } from './access/rbac/reconcile.ts';
import type { Definition } from './built-in-definition.ts';
import { markSchemasValid } from './custom-resources/schema-validation.ts';
import { gatewayDefinitions } from './gateway-api/definitions.ts';
import { group as gatewayGroup } from './gateway-api/parts.ts';
import { helmDefinitions } from './helm-definitions.ts';
import { systemClasses } from './kinds/cluster/priority-class.ts';
import { customResourceDefinitionKind } from './kinds/extension/custom-resource-definition.ts';
import { networkAttachmentDefinition } from './network-attachment-definition.ts';
import { snapshotDefinitions } from './snapshot-definitions.ts';
import { traefikDefinitions } from './traefik/definitions.ts';
import { isUnclaimed, providedAnnotation, updatedAnnotation } from './writes/unclaimed-definitions.ts';

const systemNamespaces = ['default', 'kube-system', 'kube-public', 'kube-node-lease'];
/** The target port of the `kubernetes` Service. Its endpoints have the peers' actual ports. */
const apiTargetPort = 6443;

/** The descriptions that `kubectl describe` shows in every cluster. */
const classDescriptions: Record<string, string> = {
  'system-cluster-critical': 'run in the cluster, but can be moved to another node if necessary.',
  'system-node-critical': 'not be moved from their current node.',
};

/** The Service CIDRs and their fixed IP addresses. */
interface ServiceAddresses {
  readonly cidrs: readonly string[];
  readonly apiAddress: string;
  /** One per CIDR. */
  readonly dnsAddresses: readonly string[];
}

/**
 * Creates what is missing and changes nothing that exists. If one object is refused, the others are still created. Rejects with the first
 * error that is not "already exists".
 */
export async function bootstrapCluster(
  client: Client,
  { apiAddress, cidrs, dnsAddresses }: ServiceAddresses,
  signal: AbortSignal,
): Promise<void> {
  const { attempt, end } = attempts();
  // Concurrent writes, here and below, are batched into one log entry.
  await Promise.all(systemNamespaces.map((name) => attempt(provideNamespace(client, name, signal))));
  await attempt(reconcileDefaultRoles(client, signal));
  const provideClass = ([name, value]: [string, number]) => {
    const description = `Used for system critical pods that must ${classDescriptions[name]}`;
    return unless('AlreadyExists', client.create(priorityClasses, { metadata: { name }, value, description }, { signal }));
  };
  const provideServices = async () => {
    await attempt(publishServiceCidrs(client, cidrs, signal));
    await attempt(provideApiService(client, apiAddress, signal));
    await attempt(provideDnsService(client, dnsAddresses, signal));
  };
  const provided: [string, readonly Definition[]][] = [
    [gatewayGroup, gatewayDefinitions],
    [snapshotGroup, snapshotDefinitions],
    [networkAttachmentGroup, [networkAttachmentDefinition]],
    [helmGroup, helmDefinitions],
    ...traefikDefinitions,
  ];
  await Promise.all([
    ...Object.entries(systemClasses).map((each) => attempt(provideClass(each))),
    provideServices(),
    attempt(provideStorageClasses(client, signal)),
    attempt(provideIngressClass(client, signal)),
    ...provided.map(([group, definitions]) => attempt(provideKinds(client, group, definitions, signal))),
  ]);
  end();
}

async function provideNamespace(client: Client, name: string, signal: AbortSignal): Promise<void> {
  await unless('AlreadyExists', client.create(namespaces, { metadata: { name } }, { signal }));
  await unless('AlreadyExists', client.create(serviceAccounts, { metadata: { name: 'default' } }, { namespace: name, signal }));
}

async function provideApiService(client: Client, clusterIP: string, signal: AbortSignal): Promise<void> {
  const [namespace, name] = ['default', 'kubernetes'];
  // Check first: if the Service exists, creating it again would fail on its allocated IP address.
  const { items } = await client.list(services, { namespace, fieldSelector: `metadata.name=${name}`, signal });
  if (items.length > 0) return;
  const ports = [{ name: 'https', protocol: 'TCP', port: 443, targetPort: apiTargetPort }];
  const metadata = { name, labels: { component: 'apiserver', provider: name } };
  const service = { metadata, spec: { type: 'ClusterIP', clusterIP, ports } };
  await unless('AlreadyExists', client.create<Service>(services, service, { namespace, signal }));
}

/**
 * Reserves the cluster DNS address, which every node serves: by convention the tenth in the CIDR. If it is taken, any free
 * address is used.
 */
async function provideDnsService(client: Client, addresses: readonly string[], signal: AbortSignal): Promise<void> {
  const namespace = 'kube-system';
  const name = 'kube-dns';
  const { items } = await client.list(services, { namespace, fieldSelector: `metadata.name=${name}`, signal });
  const [existing] = items;
  const ipFamilyPolicy = addresses.length > 1 ? 'RequireDualStack' : 'SingleStack';
  if (existing) {
    // The cluster has become dual-stack since the Service was created.
    const { selector, clusterIP, clusterIPs } = existing.spec ?? {};
    if (addresses.length < 2 || selector || clusterIP === 'None' || clusterIPs?.length !== 1) return;
    await client.patch(services, name, 'merge', { spec: { ipFamilyPolicy } }, { namespace, signal });
    return;
  }
  const labels = { 'k8s-app': name, 'kubernetes.io/cluster-service': 'true', 'kubernetes.io/name': 'KubeDNS' };
  const ports = [
    { name: 'dns', protocol: 'UDP', port: 53, targetPort: 53 },
    { name: 'dns-tcp', protocol: 'TCP', port: 53, targetPort: 53 },
  ];
  const create = (clusterIPs: readonly string[] | undefined) => {
    const fixed = clusterIPs?.[0] ? { clusterIP: clusterIPs[0], clusterIPs: [...clusterIPs] } : {};
    const spec = { type: 'ClusterIP', ipFamilyPolicy, ...fixed, ports };
    return client.create<Service>(services, { metadata: { name, labels }, spec }, { namespace, signal });
  };
  try {
    await unless('AlreadyExists', create(addresses));
  } catch (error) {
    if (!isReason(error, 'Invalid')) throw error;
    await unless('AlreadyExists', create(undefined));
  }
}

/** Creates the built-in IngressClass. It becomes the default unless there is another one. */
async function provideIngressClass(client: Client, signal: AbortSignal): Promise<void> {
  const name = 'kontiki';
  const { items } = await client.list(ingressClasses, { signal });
  if (items.some(({ metadata }) => metadata.name === name)) return;
  const annotations = { [isDefaultAnnotation]: String(!items.some(isDefaultIngressClass)) };
  const ingressClass = { metadata: { name, annotations }, spec: { controller: ingressController } };
  await unless('AlreadyExists', client.create(ingressClasses, ingressClass, { signal }));
}

/**
 * Installs a group's built-in CRDs unless others exist, and updates them with each release. An annotation records what was
 * applied, because reapplying costs a new leader 250 ms of CPU during failover.
 */
async function provideKinds(
  client: Client,
  group: string,
  definitions: readonly Definition[],
  signal: AbortSignal,
): Promise<void> {
  const { items } = await client.list(customResourceDefinitions, { outlineOnly: true, signal });
  const known = items.filter(({ spec }) => spec.group === group);
  if (!known.every((definition) => isUnclaimed(customResourceDefinitionKind, definition))) return;
  // All releases use the same field manager, so each can update the fields of the others.
  const options = { fieldManager: 'kubectl', force: true, signal };
  const annotationsByName = new Map(known.map(({ metadata }) => [metadata.name, metadata.annotations]));
  const provide = async ({ metadata, spec }: Definition) => {
    const content = createHash('sha256')
      .update(JSON.stringify([metadata, spec]))
      .digest('hex');
    const { [providedAnnotation]: first, [updatedAnnotation]: current = first } = annotationsByName.get(metadata.name) ?? {};
    if (current === content) return;

    // The release that created the CRD still finds its own content named, and so does not put its weaker schema back.
    const marks = first ? { [providedAnnotation]: first, [updatedAnnotation]: content } : { [providedAnnotation]: content };
    const annotations: Record<string, string | undefined> = { ...metadata.annotations, ...marks };
    const definition = { apiVersion: 'apiextensions.k8s.io/v1', kind: 'CustomResourceDefinition' };
    const applied = { ...definition, metadata: { name: metadata.name, annotations }, spec };
    markSchemasValid(spec.versions);
    await client.patch(customResourceDefinitions, metadata.name, 'apply', applied, options);
  };
  await Promise.all(definitions.map(provide));
}

/** Publishes the configured CIDRs as a ServiceCIDR. It is immutable, so a CIDR added later gets its own. */
async function publishServiceCidrs(client: Client, cidrs: readonly string[], signal: AbortSignal): Promise<void> {
  await showServiceRange(client, 'kubernetes', cidrs, signal);
  const { spec } = await client.get(serviceCidrs, 'kubernetes', { signal });
  const later = cidrs.filter((cidr) => !spec?.cidrs?.includes(cidr));
  if (later.length > 0 && later.length < cidrs.length) await showServiceRange(client, 'kubernetes-second', later, signal);
}

async function showServiceRange(client: Client, name: string, cidrs: readonly string[], signal: AbortSignal): Promise<void> {
  await unless('AlreadyExists', client.create(serviceCidrs, { metadata: { name }, spec: { cidrs: [...cidrs] } }, { signal }));
  const range = await client.get(serviceCidrs, name, { signal });
  if (range.status?.conditions?.length || range.spec?.cidrs?.[0] !== cidrs[0]) return;
  const message = 'Kubernetes default Service CIDR is ready';
  const ready = { type: 'Ready', status: 'True', reason: '', message, lastTransitionTime: range.metadata.creationTimestamp };
  await client.patch(serviceCidrs, name, 'merge', { status: { conditions: [ready] } }, { subresource: 'status', signal });
}

/** By StorageClass, the kube-system annotation that marks it as created once, so that a deleted class is not recreated. */
const classesMade = {
  [localClassName]: 'kontiki.io/storage-class-made',
  [mirroredClassName]: 'kontiki.io/mirrored-class-made',
};

const whatFor: Record<string, string> = {
  [localClassName]: 'stored on one node; pods wait if that node is down',
  [mirroredClassName]: 'replicated on two nodes; pods fail over if one is down',
};

/** StorageClasses for node-local disks. `local` becomes the default unless the cluster already has one. */
async function provideStorageClasses(client: Client, signal: AbortSignal): Promise<void> {
  const { metadata } = await client.get(namespaces, 'kube-system', { signal });
  const missing = Object.entries(classesMade).filter(([, made]) => !metadata.annotations?.[made]);
  if (missing.length === 0) return;
  const { items } = await client.list(storageClasses, { signal });
  for (const [name] of missing) {
    const isDefault = name === localClassName && !items.some(isDefaultClass);
    const storageClass = {
      metadata: { name, annotations: { [defaultClassAnnotation]: String(isDefault), [description]: whatFor[name] ?? '' } },
      provisioner: localProvisioner,
      ...(name === mirroredClassName ? { parameters: { [replicasParameter]: '2' } } : {}),
      reclaimPolicy: 'Delete',
      volumeBindingMode: 'WaitForFirstConsumer',
      allowVolumeExpansion: true,
    };
    await unless('AlreadyExists', client.create(storageClasses, storageClass, { signal }));
  }
  const annotations = Object.fromEntries(missing.map(([, made]) => [made, 'true']));
  await client.patch(namespaces, 'kube-system', 'merge', { metadata: { annotations } }, { signal });
}
