/** How a node sends pod traffic to each other node, as its agent publishes it on the Node. Pure. */
import { isObject } from '../../lib/collections/json.ts';
import type { Node } from '../kinds/types.ts';

export const podPathsAnnotation = 'kontiki.io/pod-paths';

/** `relay:NODE` is WireGuard through that node. `none`: no path responds. */
export type PodPath = 'direct' | 'vxlan' | 'wireguard' | `relay:${string}` | 'none';

export interface PodPaths {
  /** The path to all nodes that `except` does not list. Missing in large clusters. */
  usual?: PodPath;
  except: Record<string, PodPath>;
  /** Why this node cannot use WireGuard although it should, with the fix. */
  problem?: string;
  /** The nodes that are reached in plain text over a public network, as before an upgrade. */
  unencrypted?: readonly string[];
  /** The nodes that must be reached encrypted, while one end runs no WireGuard. */
  blocked?: readonly string[];
}

/** The most paths that are published. In larger clusters none are: each node that joins would make every node write its Node. */
const pathsMax = 100;

/** The annotation's value. `paths` is keyed by node name. */
export function formatPodPaths(
  paths: ReadonlyMap<string, PodPath>,
  problem?: string,
  nodes: Pick<PodPaths, 'unencrypted' | 'blocked'> = {},
): string | undefined {
  const lists = Object.entries(nodes).filter(([, names]) => names.length > 0);
  const groups = paths.size > pathsMax ? [] : [...Map.groupBy(paths, ([, path]) => path)];
  if (groups.length + lists.length === 0 && problem === undefined) return undefined;
  const [largest, ...others] = groups.sort(([, a], [, b]) => b.length - a.length);
  return JSON.stringify({
    usual: largest?.[0],
    except: Object.fromEntries(others.flatMap(([, entries]) => entries)),
    problem,
    ...Object.fromEntries(lists),
  });
}

/** Undefined for nodes with CNI plugins, or without other nodes. */
export function podPathsOf({ metadata }: Pick<Node, 'metadata'>): PodPaths | undefined {
  const text = metadata.annotations?.[podPathsAnnotation];
  if (text === undefined) return undefined;
  try {
    const paths: unknown = JSON.parse(text);
    return isObject(paths) && isObject(paths.except) ? (paths as unknown as PodPaths) : undefined;
  } catch {
    // The annotation was edited by hand. The agent rewrites it.
    return undefined;
  }
}

/** The path from `node` to the node named `to`; undefined if unknown. */
export function podPath(node: Pick<Node, 'metadata'>, to: string): PodPath | undefined {
  const paths = podPathsOf(node);
  return paths && (Object.hasOwn(paths.except, to) ? paths.except[to] : paths.usual);
}
