/** The downward API: fields of the pod as environment variables and files. Pure. */

import { ownProperty } from '../../lib/collections/own-property.ts';
import type { Container, Pod } from '../../machinery/kinds/types.ts';
import { quantityMilli } from '../../machinery/values/quantity.ts';
import { AgentError } from '../errors.ts';

/** Values that the agent knows before the stored pod has them. */
export interface FieldValues {
  /** The first address of each list is of the cluster's primary IP family. */
  podIps: readonly string[];
  hostIps: readonly string[];
  nodeName: string;
  /** Used for limits that a container does not set. */
  allocatable: { cpuMilli: number; memoryBytes: number; ephemeralStorageBytes: number };
}

/** AgentError 'ContainerConfig' for an unsupported path. */
export function podField(pod: Pod, path: string, values: FieldValues): string {
  const { metadata, spec } = pod;
  const keyed = /^metadata\.(labels|annotations)\['(.+)'\]$/.exec(path);
  if (keyed) return ownProperty(metadata[keyed[1] as 'labels' | 'annotations'], keyed[2]!) ?? '';
  switch (path) {
    case 'metadata.name':
      return metadata.name;
    case 'metadata.namespace':
      return metadata.namespace ?? '';
    case 'metadata.uid':
      return metadata.uid ?? '';
    case 'metadata.labels':
      return formatMap(metadata.labels);
    case 'metadata.annotations':
      return formatMap(metadata.annotations);
    case 'spec.nodeName':
      return spec?.nodeName ?? values.nodeName;
    case 'spec.serviceAccountName':
      return spec?.serviceAccountName ?? 'default';
    case 'status.hostIP':
      return values.hostIps[0] ?? '';
    case 'status.hostIPs':
      return values.hostIps.join();
    case 'status.podIP':
      return values.podIps[0] ?? '';
    case 'status.podIPs':
      return values.podIps.join();
  }
  throw new AgentError('ContainerConfig', `unsupported fieldPath: ${path}`);
}

/** `key="value"` lines, sorted by key, as in downward API files. */
function formatMap(map: Record<string, string> | undefined): string {
  return Object.entries(map ?? {})
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([key, value]) => `${key}=${JSON.stringify(value)}`)
    .join('\n');
}

export interface ResourceFieldRef {
  containerName?: string;
  resource: string;
  divisor?: string;
}

/** A request or limit divided by the divisor (default 1), rounded up. A missing limit is that of the pod, else the node's allocatable amount. */
export function resourceField(pod: Pod, container: Container | undefined, ref: ResourceFieldRef, values: FieldValues): string {
  const all = [...(pod.spec?.containers ?? []), ...(pod.spec?.initContainers ?? [])];
  const referenced = ref.containerName ? all.find(({ name }) => name === ref.containerName) : container;
  if (!referenced) throw new AgentError('ContainerConfig', `container ${ref.containerName ?? ''} not found`);
  const [kind = '', ...nameParts] = ref.resource.split('.');
  const name = nameParts.join('.');
  if ((kind !== 'limits' && kind !== 'requests') || !name) {
    throw new AgentError('ContainerConfig', `unsupported container resource : ${ref.resource}`);
  }
  const set = referenced.resources?.[kind]?.[name] ?? (kind === 'requests' ? referenced.resources?.limits?.[name] : undefined);
  const divisorText = ref.divisor && ref.divisor !== '0' ? ref.divisor : '1';
  const divisorMilli = quantityMilli(divisorText);
  const own = quantityMilli(set ?? '0');
  const milli =
    own || kind === 'requests' ? own : quantityMilli(pod.spec?.resources?.limits?.[name] ?? '0') || fallbackMilli(name, values);
  return String(Math.ceil(milli / divisorMilli));
}

function fallbackMilli(name: string, { allocatable }: FieldValues): number {
  if (name === 'cpu') return allocatable.cpuMilli;
  if (name === 'memory') return allocatable.memoryBytes * 1000;
  if (name === 'ephemeral-storage') return allocatable.ephemeralStorageBytes * 1000;
  return 0;
}
