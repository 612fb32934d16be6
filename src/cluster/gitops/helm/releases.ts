/** Reads and repairs Helm's records of a release. */
import { NodeError } from '../../../lib/node-error.ts';
import type { Client } from '../../../machinery/client/client.ts';
import { type HelmChart, targetNamespaceOf, untrustedWriter } from '../../../machinery/helm/helm-charts.ts';
import { packedRelease, type ReleaseRecord, releaseStorageOf, storedRelease } from '../../../machinery/helm/helm-releases.ts';
import { manifestKey, type ReleaseEdit, releaseEditor } from '../../../machinery/helm/release-edits.ts';
import type { KubeObject } from '../../../machinery/kinds/types.ts';
import type { Pacer } from '../../../machinery/manifests/pacer.ts';
import { ifFound } from '../../../machinery/values/status.ts';

const ownerLabel = 'kontiki.io/helm-chart';
/** A manual `helm upgrade` inherits the labels, so only this one shows who wrote a revision. */
const revisionLabel = 'kontiki.io/revision';
/** Older records of a repeated install are deleted. Helm limits the history only in upgrades, to the same number. */
const historyMax = 10;

export interface Release {
  revision: number;
  status: string;
  /** The UID of the HelmChart that has installed or upgraded it. */
  owner: string | undefined;
  /** Whether a run of this controller has left it pending. Helm then refuses to touch it. */
  isInterrupted: boolean;
  stored: ReleaseRecord;
}

/** The value of Helm's `--labels` for the next revision. */
export const nextLabels = ({ metadata }: HelmChart, latest: Release | undefined): string =>
  `${ownerLabel}=${metadata.uid},${revisionLabel}=${(latest?.revision ?? 0) + 1}`;

/** The latest revision first. */
export function historyFrom(records: readonly ReleaseRecord[]): Release[] {
  const releases = records.map((stored): Release => {
    const { labels = {} } = stored.metadata;
    const { status = '', version } = labels;
    const isInterrupted = labels[revisionLabel] === version && status.startsWith('pending-');
    return { revision: Number(version), status, owner: labels[ownerLabel], isInterrupted, stored };
  });
  return releases.sort((a, b) => b.revision - a.revision);
}

export async function historyOf(client: Client, chart: HelmChart, signal: AbortSignal): Promise<Release[]> {
  const labelSelector = `owner=helm,name=${chart.metadata.name}`;
  const { items } = await client.list(releaseStorageOf(chart), { namespace: targetNamespaceOf(chart), labelSelector, signal });
  return historyFrom(items);
}

/** Whether the release exists, but was never deployed. Helm never trims the deployed revision from the history. */
export const isFailedInstall = (history: readonly Release[]): boolean =>
  history.length > 0 && history.every(({ status, isInterrupted }) => status === 'failed' || isInterrupted);

/** Helm runs the hooks of a record, and deletes the objects that it lists. Throws NodeError 'InvalidConfig'. */
export function requireTrustedRecords(chart: HelmChart, history: readonly Release[]): void {
  for (const { metadata } of history.map(({ stored }) => stored)) {
    const writer = metadata.annotations?.[untrustedWriter];
    if (writer === undefined) continue;

    const records = `${releaseStorageOf(chart).resource} -n ${metadata.namespace} -l owner=helm,name=${chart.metadata.name}`;
    const fix = `review the release with helm get all, then accept it: kubectl annotate ${records} ${untrustedWriter}-`;
    throw new NodeError(
      'InvalidConfig',
      `${writer}, who is not a cluster-admin, wrote the release record ${metadata.name}; ${fix}`,
    );
  }
}

/** The new value of `data.release`. */
async function editedRelease(chart: HelmChart, { stored }: Release, edit: ReleaseEdit, pacer: Pacer): Promise<string> {
  const packed = await pacer.run(releaseEditor, { ...edit, text: packedRelease(chart, stored) });
  if (packed === undefined)
    throw new NodeError('InvalidConfig', `the release record ${stored.metadata.name} is damaged: delete it`);
  return storedRelease(chart, packed);
}

/** An install or upgrade can follow a failed revision. Helm has no command for this. */
export async function markFailed(
  client: Client,
  chart: HelmChart,
  latest: Release,
  pacer: Pacer,
  signal: AbortSignal,
): Promise<void> {
  const release = await editedRelease(chart, latest, { info: { status: 'failed', description: 'Interrupted' } }, pacer);
  const { name, namespace, resourceVersion } = latest.stored.metadata;
  const patch = { metadata: { resourceVersion, labels: { status: 'failed' } }, data: { release } };
  await client.patch(releaseStorageOf(chart), name, 'merge', patch, { namespace, signal });
}

/** Removes objects from a revision's manifest, so that an uninstall leaves them. */
export async function forgetObjects(
  client: Client,
  chart: HelmChart,
  latest: Release,
  objects: readonly KubeObject[],
  pacer: Pacer,
  signal: AbortSignal,
): Promise<void> {
  const release = await editedRelease(chart, latest, { forgotten: new Set(objects.map(manifestKey)) }, pacer);
  const { name, namespace, resourceVersion } = latest.stored.metadata;
  const patch = { metadata: { resourceVersion }, data: { release } };
  await client.patch(releaseStorageOf(chart), name, 'merge', patch, { namespace, signal });
}

export async function trimFailedInstalls(
  client: Client,
  chart: HelmChart,
  history: readonly Release[],
  signal: AbortSignal,
): Promise<void> {
  for (const { stored } of history.slice(historyMax - 1)) {
    const { name, namespace, uid = '' } = stored.metadata;
    await ifFound(client.delete(releaseStorageOf(chart), name, { namespace, preconditions: { uid }, signal }));
  }
}
