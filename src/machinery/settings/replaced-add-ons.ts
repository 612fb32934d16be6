/** Finds configuration for an add-on that a built-in replaces. It has no effect, so it gets a warning and an Event. Pure. */
import { guidePath } from '../../lib/manual.ts';
import { helmCharts } from '../helm/helm-charts.ts';
import type { KubeObject, Service } from '../kinds/types.ts';
import { requestKeys, sharingKeys } from '../network/address-requests.ts';
import { daemonSets, deployments, type Resource } from '../resources/resources.ts';
import type { BuiltIn } from './built-ins.ts';

export const addOnNamespace = 'kube-system';

export interface IgnoredConfiguration {
  /** There is no warning if this is turned off. */
  builtIn?: BuiltIn;
  /** Nor if this object exists in `addOnNamespace`: the add-on itself is installed then. */
  reader?: { resource: Resource; name: string };
  message: string;
}

const replaced = (builtIn: BuiltIn, addOn: string, fix: string) =>
  `Kontiki's built-in ${builtIn} runs in place of ${addOn}. ${fix}, or add ${builtIn} to builtIns.disable and install ${addOn}`;

function ofAddOn(builtIn: BuiltIn, resource: Resource, name: string, fix: string): IgnoredConfiguration {
  return { builtIn, reader: { resource, name }, message: `This object has no effect: ${replaced(builtIn, name, fix)}` };
}

const dnsFix = "Set agent.dns.hosts and agent.dns.forward in the nodes' configuration";

/** By name. */
export const addOnConfigMaps: ReadonlyMap<string, IgnoredConfiguration> = new Map([
  ['coredns', ofAddOn('dns', deployments, 'coredns', dnsFix)],
  ['coredns-custom', ofAddOn('dns', deployments, 'coredns', dnsFix)],
  ['kube-dns', ofAddOn('dns', deployments, 'kube-dns', dnsFix)],
  ['kube-proxy', ofAddOn('service-proxy', daemonSets, 'kube-proxy', 'Delete it')],
  ['local-path-config', ofAddOn('local-storage', deployments, 'local-path-provisioner', 'Use the StorageClass local')],
]);

/** The charts that k3s and RKE2 install, or that users take for one of them. */
const packagedChart = /^(traefik|traefik-crd|coredns|metrics-server|rke2-.*)$/;
/** The labels and annotations by which ServiceLB, MetalLB, kube-vip and Cilium are told which addresses to use. */
const balancerKey = /^(svccontroller\.k3s\.cattle\.io|metallb\.io|metallb\.universe\.tf|kube-vip\.io|lbipam\.cilium\.io)\//;

export function ignoredConfiguration(kind: string, object: KubeObject): IgnoredConfiguration | undefined {
  const { name, namespace } = object.metadata;
  if (kind === 'Service') return ofService(object);
  if (kind === 'Node') return ofNode(object);
  if (namespace !== addOnNamespace) return undefined;
  if (kind === 'ConfigMap') return addOnConfigMaps.get(name);
  if (kind !== 'HelmChartConfig' || !packagedChart.test(name)) return undefined;

  const why = `there is no HelmChart ${name}, because Kontiki has built-ins in place of the charts of k3s`;
  const message = `This object has no effect, including any access restrictions in it: ${why}. See ${guidePath('add-ons.md')}`;
  return { reader: { resource: helmCharts, name }, message };
}

function ofService({ metadata, spec }: Service): IgnoredConfiguration | undefined {
  if (spec?.type !== 'LoadBalancer' || spec.loadBalancerClass) return undefined;
  const unread = Object.keys(metadata.annotations ?? {}).filter((key) => ![...requestKeys, ...sharingKeys].includes(key));
  const keys = [...Object.keys(metadata.labels ?? {}), ...unread];
  return ofBalancerKeys(keys, 'Request an address of the setting loadBalancer.addresses');
}

function ofNode({ metadata }: KubeObject): IgnoredConfiguration | undefined {
  const keys = Object.keys(metadata.labels ?? {}).filter((key) => key.startsWith('svccontroller.'));
  return ofBalancerKeys(keys, 'Label the other nodes with node.kubernetes.io/exclude-from-external-load-balancers');
}

function ofBalancerKeys(keys: readonly string[], fix: string): IgnoredConfiguration | undefined {
  const ignored = keys.filter((key) => balancerKey.test(key));
  if (ignored.length === 0) return undefined;
  const other = 'add load-balancer to builtIns.disable if you run another one';
  return { builtIn: 'load-balancer', message: `The built-in load balancer ignores ${ignored.join(', ')}. ${fix}, or ${other}` };
}
