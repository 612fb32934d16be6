/** The node authorizer: a fixed table of what agents may do. */
import { networkAttachmentDefinitions, networkAttachmentGroup } from '../../machinery/network/network-attachments.ts';
import { devicesGroup } from '../../machinery/resources/resources.ts';
import {
  backendTlsPolicies,
  gatewayClasses,
  gatewayGroup,
  gateways,
  listenerSets,
  referenceGrants,
  routeResources,
} from '../../routing/gateway/resources.ts';
import { kongClusterPlugins, kongConsumers, kongGroup, kongPlugins } from '../../routing/kong/types.ts';
import { ingressRoutes, middlewares, tlsOptions, traefikGroups } from '../../routing/traefik/types.ts';
import { type Decision, nodeNameOf, type ResourceAttributes } from '../requests/authorization.ts';

interface Rule {
  group: string;
  /** `RESOURCE/SUBRESOURCE` for subresources. */
  resources: string[];
  verbs: string[];
  /** The object's name must be the node's. A creation has the name only in its body, which admission checks. */
  ownName?: true;
  /** Only pods bound to the node, and the objects they (or Ingresses) reference. */
  ofItsPods?: true;
  /** Only if the selector limits the request to the node's pods or devices. */
  selectsItsPods?: true;
  /** Only the fields that `networkPart` keeps. */
  networkPart?: true;
}

/** Each node's pods, and the ConfigMaps, Secrets and PVCs referenced by them or by Ingresses, which every node serves. */
export interface NodeReferences {
  has(node: string, resource: string, namespace: string, name: string): boolean;
}

const reading = ['get', 'list', 'watch'];
const writing = ['create', 'update', 'patch'];
/** Every node serves Gateways. */
const gatewayResources = [gatewayClasses, gateways, listenerSets, referenceGrants, backendTlsPolicies, ...routeResources].map(
  ({ resource }) => resource,
);
const traefikResources = [ingressRoutes, middlewares, tlsOptions].flatMap(([one]) => one?.resource ?? []);
const kongResources = [kongPlugins, kongClusterPlugins, kongConsumers].map(({ resource }) => resource);
const nodeRules: Rule[] = [
  // All nodes, unlike Kubernetes: agents set up the routes between nodes themselves.
  { group: '', resources: ['nodes', 'services', 'endpoints', 'namespaces'], verbs: reading },
  { group: '', resources: ['pods', 'configmaps', 'secrets'], verbs: reading, ofItsPods: true },
  { group: '', resources: ['persistentvolumeclaims', 'serviceaccounts'], verbs: ['get'], ofItsPods: true },
  { group: '', resources: ['pods'], verbs: ['list', 'watch'], selectsItsPods: true },
  { group: '', resources: ['pods'], verbs: ['list', 'watch'], networkPart: true },
  // PVs hold no secrets. An agent writes only those on its own disk: see node-restriction.ts.
  { group: '', resources: ['persistentvolumes'], verbs: reading },
  { group: '', resources: ['persistentvolumes/status'], verbs: ['update', 'patch'] },
  { group: 'storage.k8s.io', resources: ['csidrivers'], verbs: reading },
  { group: 'storage.k8s.io', resources: ['volumeattachments'], verbs: ['get'], ofItsPods: true },
  { group: 'storage.k8s.io', resources: ['csinodes'], verbs: ['get', 'delete', ...writing], ownName: true },
  // Only for volumes migrating to this node: see node-restriction.ts.
  { group: '', resources: ['nodes/proxy'], verbs: ['get', 'create'] },
  { group: 'discovery.k8s.io', resources: ['endpointslices'], verbs: reading },
  {
    group: 'networking.k8s.io',
    resources: ['servicecidrs', 'networkpolicies', 'ingresses', 'ingressclasses'],
    verbs: reading,
  },
  { group: gatewayGroup, resources: gatewayResources, verbs: reading },
  ...traefikGroups.map((group) => ({ group, resources: traefikResources, verbs: reading })),
  { group: kongGroup, resources: kongResources, verbs: reading },
  // Only their names, by which a node learns that one of these kinds was installed.
  { group: 'apiextensions.k8s.io', resources: ['customresourcedefinitions'], verbs: ['list', 'watch'], networkPart: true },
  { group: networkAttachmentGroup, resources: [networkAttachmentDefinitions.resource], verbs: ['get'] },
  { group: 'node.k8s.io', resources: ['runtimeclasses'], verbs: reading },
  { group: devicesGroup, resources: ['resourceclaims'], verbs: ['get'], ofItsPods: true },
  // The agent deletes the slices of removed drivers.
  { group: devicesGroup, resources: ['resourceslices'], verbs: ['list', 'watch', 'deletecollection'], selectsItsPods: true },
  { group: devicesGroup, resources: ['resourceslices'], verbs: ['delete'], ofItsPods: true },
  { group: 'certificates.k8s.io', resources: ['clustertrustbundles'], verbs: reading },
  // Creation only for pods on the node: see pod-certificates.ts.
  { group: 'certificates.k8s.io', resources: ['podcertificaterequests'], verbs: [...reading, 'create'] },
  { group: '', resources: ['nodes', 'nodes/status'], verbs: ['create', 'update', 'patch'], ownName: true },
  { group: '', resources: ['pods/status'], verbs: ['update', 'patch'] },
  // Agents may create only mirror pods: see node-restriction.ts.
  { group: '', resources: ['pods'], verbs: ['create', 'delete'] },
  // Only for pods on the node: see node-restriction.ts.
  { group: '', resources: ['serviceaccounts/token'], verbs: ['create'] },
  { group: '', resources: ['events'], verbs: writing },
  { group: 'events.k8s.io', resources: ['events'], verbs: writing },
  // Delegated auth for the node's kubelet port.
  { group: 'authentication.k8s.io', resources: ['tokenreviews'], verbs: ['create'] },
  { group: 'authorization.k8s.io', resources: ['subjectaccessreviews'], verbs: ['create'] },
  // Kontiki's agents need not write Leases (see node-leases.ts), but other kubelets do.
  { group: 'coordination.k8s.io', resources: ['leases'], verbs: ['get', 'delete', ...writing], ownName: true },
];

/** Undefined when the user is not an agent. */
export function nodeDecision(attributes: ResourceAttributes, references: NodeReferences): Decision | undefined {
  const node = nodeNameOf(attributes.user);
  if (node === undefined) return undefined;
  const { resource, namespace = '', name = '' } = attributes;
  const rules = nodeRules.filter((rule) => applies(rule, attributes, node));
  const allowed = rules.some((rule) => {
    if (rule.selectsItsPods) return selectsNode(attributes, node);
    if (rule.networkPart) return attributes.networkOnly === true;
    return !rule.ofItsPods || references.has(node, resource, namespace, name);
  });
  const unrelated = !allowed && rules.some(({ ofItsPods }) => ofItsPods);
  return { allowed, reason: unrelated ? `no relationship found between node '${node}' and this object` : '' };
}

const selectsNode = ({ fieldSelector = [] }: ResourceAttributes, node: string) =>
  fieldSelector.some(({ field, operator, value }) => field === 'spec.nodeName' && operator === '=' && value === node);

function applies(rule: Rule, attributes: ResourceAttributes, node: string): boolean {
  const resource = attributes.subresource ? `${attributes.resource}/${attributes.subresource}` : attributes.resource;
  if (rule.group !== attributes.group || !rule.resources.includes(resource) || !rule.verbs.includes(attributes.verb))
    return false;
  return !rule.ownName || attributes.verb === 'create' || attributes.name === node;
}
