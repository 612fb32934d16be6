/** An object on its way through kustomizations. */
import { isObject, type JsonObject } from '../../../lib/json.ts';
import type { KubeObject } from '../../types.ts';
import type { Manifest } from '../reading.ts';

export interface Item extends Manifest {
  /** All that it was called, the first name first. Others may refer to it by any of these. */
  names: readonly string[];
  /** The folders whose kustomizations it has gone through, the innermost first. */
  way: readonly string[];
  /** Its name gets the hash of its content at the end. */
  isHashed?: boolean;
}

export const itemOf = (manifest: Manifest): Item => ({ ...manifest, names: [manifest.object.metadata.name], way: [] });

export const groupOf = ({ apiVersion }: Pick<KubeObject, 'apiVersion'>): string =>
  apiVersion.includes('/') ? apiVersion.slice(0, apiVersion.indexOf('/')) : '';

/**
 * Replaces what is at a path such as `spec/volumes/configMap/name`, in all members of lists on the way. `make`: also where it is missing, with maps
 * on the way to it. Returns a copy; `change` gives undefined for what stays away.
 */
export function changedAt<T>(value: T, path: string, change: (found: unknown) => unknown, make = false): T {
  return changed(value, path.split('/'), change, make) as T;
}

function changed(
  value: unknown,
  [name, ...rest]: readonly string[],
  change: (found: unknown) => unknown,
  make: boolean,
): unknown {
  if (name === undefined) return change(value);
  if (Array.isArray(value)) return value.map((item) => changed(item, [name, ...rest], change, make));
  if (!isObject(value) && !(make && (value === undefined || value === null))) return value;
  const map = (value ?? {}) as JsonObject;
  if (!make && map[name] === undefined) return value;
  const next = changed(map[name], rest, change, make);
  return next === undefined ? value : { ...map, [name]: next };
}

/** Where objects of a kind have their pods. */
const podPaths: Record<string, string> = {
  Pod: 'spec',
  PodTemplate: 'template/spec',
  CronJob: 'spec/jobTemplate/spec/template/spec',
  ...Object.fromEntries(
    ['Deployment', 'ReplicaSet', 'ReplicationController', 'DaemonSet', 'StatefulSet', 'Job'].map((kind) => [
      kind,
      'spec/template/spec',
    ]),
  ),
};

export const podPathOf = (kind: string): string | undefined => podPaths[kind];
