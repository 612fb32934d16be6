/** Keeps a Compose service on the node that has the data of its bind mounts (docs/adr/0064-bind-mounts.md). Pure. */
import type { ConfigMap, Pod } from '../kinds/types.ts';
import { composeProjectLabel, composeServiceLabel } from './anonymous-volumes.ts';

/** With the value `shared`, all nodes have the same data. */
export const bindMountsAnnotation = 'kontiki.io/bind-mounts';

/** These belong to the host, and hold no data of a service. */
export const systemPath = /^\/(?:proc|sys|dev|run(?!\/media)|var\/run|lib\/modules|etc\/localtime|etc\/timezone)(?:\/|$)/;

/** A service's entry in its project's ConfigMap. */
interface DataLocation {
  nodes: string[];
  paths: string[];
}

export const bindRecordName = ({ metadata }: Pod): string =>
  `compose-nodes-${metadata.labels?.[composeProjectLabel]?.toLowerCase().replace(/[^a-z0-9]/g, '-')}`;

/** The host paths in which a Compose service keeps data. Empty for all other pods. */
export function dataPathsOf({ metadata, spec }: Pod): string[] {
  const { labels, annotations, ownerReferences } = metadata;
  if (!spec || !labels?.[composeProjectLabel] || !labels[composeServiceLabel]) return [];
  if (annotations?.[bindMountsAnnotation] === 'shared' || ownerReferences?.some(({ kind }) => kind === 'DaemonSet')) return [];

  const writable = (spec.containers ?? []).flatMap(({ volumeMounts = [] }) => volumeMounts).filter(({ readOnly }) => !readOnly);
  // Sockets and devices have no type.
  return (spec.volumes ?? [])
    .filter(({ name }) => writable.some((mount) => mount.name === name))
    .flatMap(({ hostPath }) => (hostPath?.type && !systemPath.test(hostPath.path) ? hostPath.path : []));
}

const serviceOf = ({ metadata }: Pod) => metadata.labels?.[composeServiceLabel] ?? '';
const namesItsNode = ({ spec }: Pod) => spec?.nodeSelector?.['kubernetes.io/hostname'] !== undefined;

/** An entry has the nodes on its first line, and a path on each further one. */
function locationIn(entry = ''): DataLocation {
  const [first = '', ...paths] = entry.split('\n');
  return { nodes: first.split(' ').filter(Boolean), paths };
}

/** The nodes that a new pod is restricted to, if any. A new or renamed service follows the one that has used its paths. */
export function dataNodesOf(pod: Pod, { data = {} }: ConfigMap): string[] {
  if (namesItsNode(pod)) return [];
  if (Object.hasOwn(data, serviceOf(pod))) return locationIn(data[serviceOf(pod)]).nodes;

  const wanted = dataPathsOf(pod);
  const overlap = ({ paths }: DataLocation) => paths.filter((path) => wanted.includes(path)).length;
  const sharing = Object.values(data)
    .map(locationIn)
    .filter((one) => overlap(one) > 0);
  return sharing.sort((a, b) => overlap(b) - overlap(a))[0]?.nodes ?? [];
}

/** The ConfigMap's data after the pod has run on `nodeName`. Replicas that start together may be on several nodes. */
export function withDataNode(data: Record<string, string>, pod: Pod, nodeName: string): Record<string, string> {
  const service = serviceOf(pod);
  const before = namesItsNode(pod) || !Object.hasOwn(data, service) ? [] : locationIn(data[service]).nodes;
  return { ...data, [service]: [[...new Set([...before, nodeName])].join(' '), ...dataPathsOf(pod)].join('\n') };
}
