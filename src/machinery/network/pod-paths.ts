/** How a node sends pod traffic to each other node, as its agent publishes it on the Node. Pure. */
import { isObject } from '../../lib/json.ts';
import type { Node } from '../types.ts';

export const podPathsAnnotation = 'kontiki.io/pod-paths';

/** `relay:NODE` is WireGuard through that node. `none`: no path answers. */
export type PodPath = 'direct' | 'vxlan' | 'wireguard' | `relay:${string}` | 'none';

export interface PodPaths {
  /** The path to all nodes that `except` does not list. Missing if the list is incomplete. */
  usual?: PodPath;
  except: Record<string, PodPath>;
  /** Why this node cannot use WireGuard although it should, with the fix. */
  problem?: string;
}

/** Keeps Nodes small in large clusters. Beyond it, the paths to the nodes that are not listed are unknown. */
const exceptionsMax = 100;

/** The annotation's value. `paths` is keyed by node name. */
export function formatPodPaths(paths: ReadonlyMap<string, PodPath>, problem?: string): string | undefined {
  if (paths.size === 0 && problem === undefined) return undefined;
  const groups = [...Map.groupBy(paths, ([, path]) => path)].sort(([, a], [, b]) => b.length - a.length);
  const others = groups.slice(1).flatMap(([, entries]) => entries);
  const usual = others.length > exceptionsMax ? undefined : groups[0]?.[0];
  return JSON.stringify({ usual, except: Object.fromEntries(others.slice(-exceptionsMax)), problem });
}

/** Undefined for nodes of earlier releases, with CNI plugins, or without other nodes. */
export function podPathsOf({ metadata }: Pick<Node, 'metadata'>): PodPaths | undefined {
  const text = metadata.annotations?.[podPathsAnnotation];
  if (text === undefined) return undefined;
  try {
    const paths: unknown = JSON.parse(text);
    return isObject(paths) && isObject(paths.except) ? (paths as unknown as PodPaths) : undefined;
  } catch {
    // Somebody has edited the annotation. The agent writes it again.
    return undefined;
  }
}

/** The path from `node` to the node named `to`; undefined if unknown. */
export function podPath(node: Pick<Node, 'metadata'>, to: string): PodPath | undefined {
  const paths = podPathsOf(node);
  return paths && (Object.hasOwn(paths.except, to) ? paths.except[to] : paths.usual);
}
