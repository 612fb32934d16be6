/** Finds the objects that the cluster deletes along with another one. */

import { outlineOf } from '../../../api/objects/outlines.ts';
import { mayBeOwned, objectOf, parseOwnership, prefixOf } from '../../../api/objects/stored-objects.ts';
import { SetMap } from '../../../lib/collections/set-map.ts';
import type { CustomResourceDefinition } from '../../../machinery/custom/definition.ts';
import { isHelmChart } from '../../../machinery/helm/helm-charts.ts';
import type { RecordedObjects } from '../../../machinery/helm/recorded-objects.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../machinery/kinds/kind-types.ts';
import type { KubeObject } from '../../../machinery/kinds/types.ts';
import type { KindDefinition } from '../../../machinery/resources/kind.ts';
import type { StoreReader, StoreRecord } from '../../../store/types.ts';
import { keyOf } from '../applied-sources.ts';
import { remainingBeside } from '../helm/ownership.ts';
import { storedCharts, uninstalledWith } from '../helm/release-objects.ts';
import { crdType, objectName, typeOf } from '../protection.ts';
import type { SourceFacts } from '../survey.ts';

/** The returned function is valid for one plan: it indexes the owners of all objects on its first call. `store` decrypts values. */
export function cascades(
  store: StoreReader,
  kinds: readonly KindDefinition[],
  sources: readonly SourceFacts[],
  recorded: RecordedObjects,
): (object: KubeObject) => KubeObject[] {
  let owned: SetMap<StoreRecord> | undefined;
  const dropped = new Set(sources.flatMap((source) => source.dropped.map(keyOf)));
  const below = (prefix: string) => store.list(prefix).records;

  function contentOf(object: KubeObject): StoreRecord[] {
    switch (typeOf(object)) {
      case 'Namespace':
        return kinds.filter(({ namespaced }) => namespaced).flatMap((kind) => below(prefixOf(kind, object.metadata.name)));
      case crdType: {
        const { group, names } = (object as CustomResourceDefinition).spec;
        return below(`/registry/${group}/${names.plural}/`);
      }
      case 'PersistentVolumeClaim': {
        const record = store.get(`/registry/core/persistentvolumes/${(object as PersistentVolumeClaim).spec?.volumeName}`);
        const policy = record && (objectOf(record) as PersistentVolume).spec?.persistentVolumeReclaimPolicy;
        return record && policy !== 'Retain' ? [record] : [];
      }
      default:
        return [];
    }
  }

  function releaseOf(object: KubeObject): KubeObject[] {
    if (!isHelmChart(object)) return [];

    // A HelmChart that may be pruned too, also with its Namespace, protects nothing.
    const stays = (chart: KubeObject) => {
      const namespace = { apiVersion: 'v1', kind: 'Namespace', metadata: { name: chart.metadata.namespace ?? '' } };
      return ![chart, namespace].some((one) => dropped.has(keyOf(objectName(one))));
    };
    return uninstalledWith(store, kinds, object, remainingBeside(object, storedCharts(store)).filter(stays), recorded);
  }

  return (root) => {
    owned ??= byOwner(below('/registry/'));
    // The loop also visits the entries that it adds.
    const found = new Map([[root.metadata.uid, root]]);
    for (const [uid = '', object] of found) {
      for (const part of releaseOf(object)) found.set(part.metadata.uid, part);
      for (const record of [...contentOf(object), ...owned.get(uid)]) {
        const dependent = objectOf(record);
        found.set(dependent.metadata.uid, dependent);
      }
    }
    return [...found.values()].slice(1);
  };
}

function byOwner(records: readonly StoreRecord[]): SetMap<StoreRecord> {
  const owned = new SetMap<StoreRecord>();
  for (const record of records) {
    const { value } = outlineOf(record);
    if (!mayBeOwned(value)) continue;
    for (const { uid } of parseOwnership(value, record.modRevision).ownerReferences ?? []) owned.add(uid, record);
  }
  return owned;
}
