/** Finds the objects of a release in the store. */

import { storedList } from '../../../api/objects/lookups.ts';
import { outlineOf } from '../../../api/objects/outlines.ts';
import { keyOf, objectOf } from '../../../api/objects/stored-objects.ts';
import { type HelmChart, helmCharts, helmGroup, releaseNameOf, targetNamespaceOf } from '../../../machinery/helm/helm-charts.ts';
import { releaseStorageOf } from '../../../machinery/helm/helm-releases.ts';
import type { RecordedObjects } from '../../../machinery/helm/recorded-objects.ts';
import { type Outline, resourcePolicy } from '../../../machinery/helm/release-outlines.ts';
import type { KubeObject } from '../../../machinery/kinds/types.ts';
import { groupOf, type KindDefinition } from '../../../machinery/resources/kind.ts';
import type { StoreReader } from '../../../store/types.ts';
import { objectName } from '../protection.ts';
import { isManaged, isSameRelease } from './ownership.ts';
import { historyFrom, type Release } from './releases.ts';
import { needs, takesData } from './shared-data.ts';

export const storedCharts = (store: StoreReader): HelmChart[] => storedList(store, `${helmGroup}/${helmCharts.resource}`);

export function kindOf(kinds: readonly KindDefinition[], object: KubeObject): KindDefinition | undefined {
  const { group, kind } = objectName(object).resource;
  return kinds.find((one) => one.kind === kind && one.versions.some((version) => groupOf(one, version) === group));
}

/** Those objects of a manifest that exist, each once. */
export function liveObjects(
  store: StoreReader,
  kinds: readonly KindDefinition[],
  chart: HelmChart,
  objects: readonly KubeObject[],
): KubeObject[] {
  const keys = objects.flatMap((object) => {
    const kind = kindOf(kinds, object);
    return kind ? keyOf(kind, object.metadata.namespace || targetNamespaceOf(chart), object.metadata.name) : [];
  });
  return [...new Set(keys)].flatMap((key) => store.get(key) ?? []).map((record) => objectOf(record));
}

/** The objects of the latest revision and of the deployed one, which differ after a failure. */
export const recordedObjects = (chart: HelmChart, history: readonly Release[], recorded: RecordedObjects): Outline[] =>
  history
    .filter(({ status }, index) => index === 0 || status === 'deployed')
    .flatMap(({ stored }) => recorded.of(chart, stored) ?? []);

function storedHistory(store: StoreReader, chart: HelmChart): Release[] {
  const { records } = store.list(`/registry/core/${releaseStorageOf(chart).resource}/${targetNamespaceOf(chart)}/`);
  const own = records.filter((record) => releaseNameOf(objectOf(outlineOf(record))) === chart.metadata.name);
  return historyFrom(own.map(objectOf));
}

/**
 * What deleting the HelmChart uninstalls, if `remaining` stay. It renders no chart, so it also lists data that is kept for a chart
 * which is not installed yet. `store` decrypts values.
 */
export function uninstalledWith(
  store: StoreReader,
  kinds: readonly KindDefinition[],
  chart: HelmChart,
  remaining: readonly HelmChart[],
  recorded: RecordedObjects,
): KubeObject[] {
  const [latest] = storedHistory(store, chart);
  if (!latest || latest.owner !== chart.metadata.uid || !isManaged(chart)) return [];
  if (remaining.some((other) => isSameRelease(other, chart))) return [];

  const objects = recordedObjects(chart, [latest], recorded).filter(
    ({ metadata }) => metadata.annotations?.[resourcePolicy] !== 'keep',
  );
  const live = liveObjects(store, kinds, chart, objects);
  if (!live.some(takesData)) return live;

  const others = remaining.map((one) => ({
    chart: one,
    objects: recordedObjects(one, storedHistory(store, one), recorded),
    isComplete: true,
  }));
  return live.filter((one) => !takesData(one) || !others.some((wants) => needs(wants, one)));
}
