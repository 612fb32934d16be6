/** The GitOps section of `kontiki status`. */

import { helmFailureOf } from '../../machinery/helm/helm-charts.ts';
import type { FailedHelmChart, ManifestStatus, PendingObject } from '../../rpc/messages/gitops.ts';
import type { StoreReader } from '../../store/types.ts';
import { type AppliedSource, appliedSources, fileId, isRepository, nameOf, sourceName } from './applied-sources.ts';
import { fileSources } from './file-sources.ts';
import { unmanaged } from './helm/ownership.ts';
import { storedCharts } from './helm/release-objects.ts';
import { reasonText } from './pruning/reasons.ts';
import { pruneReport } from './pruning/records.ts';
import { savedDirectories, savedFiles } from './saved-files.ts';
import { controlPlane } from './survey.ts';

export function failedHelmCharts(store: StoreReader): FailedHelmChart[] {
  return storedCharts(store).flatMap((chart) => {
    const { namespace = '', name, annotations = {} } = chart.metadata;
    const message = helmFailureOf(chart);
    // Nothing updates the status of an unmanaged chart.
    return message === undefined || unmanaged in annotations ? [] : { namespace, name, message };
  });
}

/** `store` decrypts these records. */
export function manifestStatus(store: StoreReader): ManifestStatus[] {
  const applied = new Map(appliedSources(store).map(({ source }) => [source.id, source]));
  const report = pruneReport(store);
  const errors = [...report.blockers, ...report.failures];
  const pendingOf = Map.groupBy(report.pending, ({ source }) => source);
  const explained = (one: PendingObject) => ({
    object: one.object,
    action: one.action,
    reason: one.reason,
    why: reasonText(one, report),
  });
  const about = (id: string) => {
    const source: Partial<AppliedSource> = applied.get(id) ?? {};
    const { objects = [], dropped = [], problems = [], isDone = false, title, failure, unread, ignored: skipped } = source;
    const changed = objects.flatMap((one) => (one.changed ? [{ object: nameOf(one), fields: one.changed }] : []));
    const isRemoved = (source.version === '' && isDone && !failure) || undefined;
    const status = { title, failure, isDone, objects: objects.length, problems, changed, unread, skipped, isRemoved };
    const pending = dropped.length > 0 ? pendingOf.get(id)?.map(explained) : undefined;
    return { ...status, pending, pruneErrors: pending && errors.length > 0 ? errors : undefined };
  };
  const present = controlPlane(store);
  const files = fileSources(savedFiles(store), present);
  const ofFiles = files.map(({ name, file, on, differing, pause }): ManifestStatus => {
    const status = about(fileId(name));
    // The inventory changes only when a sync ends.
    const isDone = status.isDone && (pause !== undefined || applied.get(fileId(name))?.version === file.hash);
    return { name, kind: 'file', on, differing: differing.length > 0 ? differing : undefined, pause, ...status, isDone };
  });
  const others = [...applied.keys()].filter((id) => !files.some(({ name }) => fileId(name) === id));
  const rest = others.map((id): ManifestStatus => {
    return { name: sourceName(id), kind: isRepository(id) ? 'git' : 'file', ...about(id) };
  });
  const directories = savedDirectories(store)
    .filter(({ nodeName, problems }) => present.has(nodeName) && problems.length > 0)
    .map(({ nodeName, problems: unread, isHung }): ManifestStatus => {
      const name = `the directory on ${nodeName}`;
      return { name, kind: 'directory', isDone: false, objects: 0, problems: [], changed: [], unread, ...(isHung && { isHung }) };
    });
  return [...ofFiles, ...rest, ...directories];
}
