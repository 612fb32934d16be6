/** Writes into objects what the source has left implicit, and what would otherwise change here. Pure. */
import { builtInKind } from '../history/restore/restored-object.ts';
import { type HelmChart, isHelmChart, releaseNameOf, targetNamespaceOf } from '../machinery/helm/helm-charts.ts';
import { decodeRelease, releaseStorageOf } from '../machinery/helm/helm-releases.ts';
import type { CronJob } from '../machinery/kinds/kind-types.ts';
import type { KubeObject } from '../machinery/kinds/types.ts';
import { parseCron } from '../machinery/workloads/cron-schedule.ts';
import { type Entry, objectsOf } from './archive.ts';

/** Changes `object`. Returns the problem if it cannot. `timeZone` is that of the source's controller manager. */
export function pin(object: KubeObject, entries: readonly Entry[], timeZone: string | undefined): string | undefined {
  if (isHelmChart(object)) return pinChart(object, entries);
  return builtInKind(object) === 'CronJob' ? pinTimeZone(object as CronJob, timeZone) : undefined;
}

/** Without an exact version, Helm takes the latest chart. */
function pinChart(chart: HelmChart, entries: readonly Entry[]): string | undefined {
  const { spec = {}, metadata } = chart;
  const namesOneChart =
    /\.tgz$|^oci:\/\/.+\/[^/]+[:@]/.test(spec.chart ?? '') || /^v?\d+\.\d+\.\d+([-+]\S+)?$/.test(spec.version ?? '');
  if (spec.chartContent || namesOneChart) return undefined;

  const records = objectsOf(entries, releaseStorageOf(chart))
    .filter((one) => one.metadata.namespace === targetNamespaceOf(chart) && releaseNameOf(one) === metadata.name)
    .sort((a, b) => Number(b.metadata.labels?.version) - Number(a.metadata.labels?.version));
  const record = records.find((one) => one.metadata.labels?.status === 'deployed') ?? records[0];
  // Nothing is installed that could be upgraded.
  if (!record) return undefined;

  spec.version = decodeRelease(chart, record)?.chart?.metadata?.version;
  return spec.version
    ? undefined
    : 'the record of its release names no chart version: set spec.version in the source, and export again';
}

function pinTimeZone({ spec }: CronJob, timeZone: string | undefined): string | undefined {
  if (!spec || spec.timeZone) return undefined;

  const schedule = parseCron(spec.schedule ?? '');
  const hasHours =
    typeof schedule === 'object' && 'fields' in schedule && schedule.fields.slice(1).some((field) => field !== '*');
  if (!hasHours) return undefined;

  spec.timeZone = timeZone;
  const fix = "name it with --time-zone: for k3s that of the servers' `timedatectl`, otherwise usually UTC";
  return timeZone ? undefined : `its schedule follows the source's time zone, which the API does not show: ${fix}`;
}
