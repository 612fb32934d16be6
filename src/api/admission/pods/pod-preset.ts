/**
 * Admission: applies matching PodPresets to a pod, or none if any conflicts with it. Kubernetes had this until 1.19; see its
 * design document "Pod Preset".
 */

import { sizeText } from '../../../lib/text/size-text.ts';
import type { Pod, PodSpec } from '../../../machinery/kinds/types.ts';
import { labelSelectorMatches } from '../../../machinery/objects/selectors.ts';
import { mirrorAnnotation } from '../../../machinery/pods/mirror-pods.ts';
import { copyJson } from '../../../machinery/values/copy.ts';
import { jsonKey } from '../../../machinery/values/same-json.ts';
import type { PodPreset } from '../../kinds/pods/pod-preset.ts';
import { storedList } from '../../objects/lookups.ts';
import { isNewPod, refusal, warn } from '../lookups.ts';
import type { AdmissionPlugin } from '../types.ts';

const prefix = 'podpreset.admission.kubernetes.io';
const exclusion = `${prefix}/exclude`;
/** What the presets of a pod may add to all of its containers. A larger pod could not be stored. */
const addedBytesMax = 3 << 20;

/** Changes a new pod in place; conflicts become a warning. */
export const podPreset: AdmissionPlugin = {
  name: 'PodPreset',
  handles: isNewPod,
  mutate(request, { store }) {
    const pod = request.object as Pod;
    const { annotations = {}, labels, name, namespace } = pod.metadata;
    if (!pod.spec || annotations[exclusion] === 'true' || annotations[mirrorAnnotation] !== undefined) return;
    const presets = storedList<PodPreset>(store, 'settings.k8s.io/podpresets', namespace).filter(({ spec }) =>
      labelSelectorMatches(spec?.selector ?? {}, labels),
    );
    if (presets.length === 0) return;
    if (addedBytes(pod.spec, presets) > addedBytesMax) {
      throw refusal(request, `its PodPresets add more than ${sizeText(addedBytesMax, 'amount')}; use fewer or smaller ones`);
    }

    const changed = copyJson(pod);
    const lists = listsOf(changed.spec as PodSpec);
    for (const preset of presets) {
      const conflict = addPreset(changed, lists, preset);
      if (conflict === undefined) continue;
      const names = presets.map((each) => each.metadata.name).join(',');
      warn(request, `conflict occurred while applying podpresets: ${names} on pod: ${name}: ${conflict}`);
      return;
    }
    request.object = changed;
  },
};

const containersOf = ({ containers, initContainers }: PodSpec) => [...containers, ...(initContainers ?? [])];

function addedBytes(podSpec: PodSpec, presets: readonly PodPreset[]): number {
  const containers = containersOf(podSpec).length;
  let bytes = 0;
  for (const { spec: { env, envFrom, volumeMounts, volumes = [] } = {} } of presets) {
    bytes += containers * JSON.stringify([env, envFrom, volumeMounts]).length + JSON.stringify(volumes).length;
    if (bytes > addedBytesMax) break;
  }
  return bytes;
}

const byName = ({ name }: { name: string }) => name;

function listsOf(podSpec: PodSpec) {
  return {
    containers: containersOf(podSpec).map((container) => ({
      container,
      env: new MergedList('env', container.env, [byName]),
      mounts: new MergedList('volume mounts', container.volumeMounts, [byName, ({ mountPath }) => mountPath]),
    })),
    volumes: new MergedList('volumes', podSpec.volumes, [byName]),
  };
}

/** Adds the preset in place, or returns the first conflict and changes nothing. */
function addPreset(pod: Pod, lists: ReturnType<typeof listsOf>, { metadata, spec = {} }: PodPreset): string | undefined {
  const { env = [], envFrom = [], volumeMounts = [], volumes = [] } = copyJson(spec);
  const [keyedEnv, keyedMounts, keyedVolumes] = [keyed(env), keyed(volumeMounts), keyed(volumes)];
  const conflict = [
    ...lists.containers.map((one) => one.env.conflict(keyedEnv) ?? one.mounts.conflict(keyedMounts)),
    lists.volumes.conflict(keyedVolumes),
  ].find((one) => one !== undefined);
  if (conflict) return `merging ${conflict.what} for ${metadata.name} has a conflict on ${conflict.on}`;

  for (const { container, ...own } of lists.containers) {
    if (env.length > 0) container.env = own.env.merge(keyedEnv);
    for (const source of envFrom) {
      container.envFrom ??= [];
      container.envFrom.push(source);
    }
    if (volumeMounts.length > 0) container.volumeMounts = own.mounts.merge(keyedMounts);
  }
  if (volumes.length > 0) (pod.spec as PodSpec).volumes = lists.volumes.merge(keyedVolumes);
  pod.metadata.annotations ??= {};
  pod.metadata.annotations[`${prefix}/podpreset-${metadata.name}`] = metadata.resourceVersion ?? '';
  return undefined;
}

type Keyed<T> = { item: T; key: string }[];
const keyed = <T>(items: readonly T[]): Keyed<T> => items.map((item) => ({ item, key: jsonKey(item) }));

/** A list of a pod, indexed once for all presets. */
class MergedList<T> {
  readonly #what: string;
  readonly #items: T[] = [];
  readonly #keys = new Set<string>();
  /** The key of the items with each identity; null if they differ. */
  readonly #indexes: { identity: (item: T) => string; keys: Map<string, string | null> }[];

  constructor(what: string, own: readonly T[] | undefined, identities: ((item: T) => string)[]) {
    this.#what = what;
    this.#indexes = identities.map((identity) => ({ identity, keys: new Map() }));
    this.merge(keyed(own ?? []));
  }

  /** The first item that already exists under the same identity with another value. */
  conflict(added: Keyed<T>): { what: string; on: string } | undefined {
    for (const { identity, keys } of this.#indexes) {
      const found = added.find(({ item, key }) => keys.has(identity(item)) && keys.get(identity(item)) !== key);
      if (found) return { what: this.#what, on: identity(found.item) };
    }
    return undefined;
  }

  /** Appends the items that the list lacks, and returns the list. */
  merge(added: Keyed<T>): T[] {
    for (const { item, key } of added.filter(({ key }) => !this.#keys.has(key))) {
      this.#items.push(item);
      this.#keys.add(key);
      for (const { identity, keys } of this.#indexes) {
        const known = keys.get(identity(item));
        keys.set(identity(item), known === undefined || known === key ? key : null);
      }
    }
    return this.#items;
  }
}
