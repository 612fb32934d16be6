/** What a pod gives the plugins of a network: what it is, and its wishes, such as fixed addresses. Pure. */
import type { Pod } from '../../machinery/types.ts';
import { AgentError } from '../errors.ts';
import type { PluginConfig } from './network-list.ts';
import type { SelectedNetwork } from './selection.ts';

/** CNI_ARGS as kubelets' runtimes send them. Calico, Cilium and others find the pod by them. */
export function argumentsOf({ metadata }: Pod): string {
  const { namespace, name, uid } = metadata;
  const values = { K8S_POD_NAMESPACE: namespace, K8S_POD_NAME: name, K8S_POD_INFRA_CONTAINER_ID: uid, K8S_POD_UID: uid };
  return ['IgnoreUnknown=1', ...Object.entries(values).map(([key, value]) => `${key}=${value}`)].join(';');
}

/** What the plugins of containernetworking can do, even where the configuration does not say so. */
function knownCapabilities({ type, ipam }: PluginConfig): string[] {
  return [
    ...(['bridge', 'macvlan', 'tuning'].includes(type) ? ['mac'] : []),
    ...(['static', 'host-local'].includes(ipam?.type ?? '') ? ['ips'] : []),
    ...(type === 'portmap' ? ['portMappings'] : []),
    ...(type === 'bandwidth' ? ['bandwidth'] : []),
  ];
}

/** The plugins, which now get what the pod wishes. AgentError 'Network' if none of them can fulfil a wish. */
export function withWishes(plugins: readonly PluginConfig[], { name, capabilities, cniArgs }: SelectedNetwork): PluginConfig[] {
  const able = plugins.map((plugin): PluginConfig => {
    const known = knownCapabilities(plugin).filter((one) => one in capabilities);
    return { ...plugin, capabilities: { ...Object.fromEntries(known.map((one) => [one, true])), ...plugin.capabilities } };
  });
  for (const wish of Object.keys(capabilities)) {
    if (able.some((plugin) => plugin.capabilities?.[wish] === true)) continue;
    const cure = `none of its plugins (${plugins.map(({ type }) => type).join(', ')}) has this capability`;
    throw new AgentError('Network', `network ${name} does not support per-pod ${wish}: ${cure}`, { name, wish });
  }
  if (!cniArgs) return able;
  return able.map((plugin) => {
    const args = (plugin.args ?? {}) as { cni?: Record<string, unknown> };
    return { ...plugin, args: { ...args, cni: { ...args.cni, ...cniArgs } } };
  });
}

/** The plugins, which now know their device under the names that SR-IOV's and others read. */
export function withDevice(plugins: readonly PluginConfig[], device: string | undefined): readonly PluginConfig[] {
  return device ? plugins.map((plugin) => ({ ...plugin, deviceID: device, pciBusID: device })) : plugins;
}
