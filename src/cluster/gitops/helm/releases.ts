/** Reads Helm's record of a release, and repairs it after an interrupted run. */
import { gunzipSync, gzipSync } from 'node:zlib';
import { NodeError } from '../../../lib/node-error.ts';
import { readJson } from '../../../machinery/bodies/exact-json.ts';
import type { Client } from '../../../machinery/client/client.ts';
import { type HelmChart, targetNamespaceOf, untrustedWriter } from '../../../machinery/helm-charts.ts';
import { configMaps, type Resource, secrets } from '../../../machinery/resources.ts';
import type { KubeObject } from '../../../machinery/types.ts';

const ownerLabel = 'kontiki.io/helm-chart';
/** A manual `helm upgrade` inherits the labels, so only this one shows who wrote a revision. */
const revisionLabel = 'kontiki.io/revision';

type Stored = KubeObject & { data?: Record<string, string> };

export interface Release {
  revision: number;
  /** Whether this HelmChart, and not an earlier one of the same name, has installed or upgraded it. */
  isOwned: boolean;
  /** Whether a run of this controller has left it pending. Helm then refuses to touch it. */
  isInterrupted: boolean;
  stored: Stored;
}

const storageOf = ({ spec }: HelmChart) => (spec?.driver === 'configmap' ? configMaps : secrets) as Resource<Stored>;

/** The value of Helm's `--labels` for the next revision. */
export const nextLabels = ({ metadata }: HelmChart, latest: Release | undefined): string =>
  `${ownerLabel}=${metadata.uid},${revisionLabel}=${(latest?.revision ?? 0) + 1}`;

async function recordsOf(client: Client, chart: HelmChart, signal: AbortSignal): Promise<Stored[]> {
  const labelSelector = `owner=helm,name=${chart.metadata.name}`;
  const { items } = await client.list(storageOf(chart), { namespace: targetNamespaceOf(chart), labelSelector, signal });
  return items;
}

/** Helm runs the hooks of a record, and deletes the objects that it lists. Rejects with NodeError 'InvalidConfig'. */
export async function requireTrustedRecords(client: Client, chart: HelmChart, signal: AbortSignal): Promise<void> {
  for (const { metadata } of await recordsOf(client, chart, signal)) {
    const writer = metadata.annotations?.[untrustedWriter];
    if (writer === undefined) continue;

    const records = `${storageOf(chart).resource} -n ${metadata.namespace} -l owner=helm,name=${chart.metadata.name}`;
    const fix = `review the release with helm get all, then accept it: kubectl annotate ${records} ${untrustedWriter}-`;
    throw new NodeError(
      'InvalidConfig',
      `${writer}, who is not a cluster-admin, wrote the release record ${metadata.name}; ${fix}`,
    );
  }
}

export async function latestRelease(client: Client, chart: HelmChart, signal: AbortSignal): Promise<Release | undefined> {
  const releases = (await recordsOf(client, chart, signal)).map((stored): Release => {
    const { labels = {} } = stored.metadata;
    const isInterrupted = labels[revisionLabel] === labels.version && /^pending-/.test(labels.status ?? '');
    return { revision: Number(labels.version), isOwned: labels[ownerLabel] === chart.metadata.uid, isInterrupted, stored };
  });
  return releases.sort((a, b) => b.revision - a.revision)[0];
}

/** An upgrade can follow a failed revision, and deletes nothing that the chart still has. Helm has no command for this. */
export async function markFailed(client: Client, chart: HelmChart, { stored }: Release, signal: AbortSignal): Promise<void> {
  const resource = storageOf(chart);
  // A Secret adds its own base64 to Helm's.
  const encoding = resource.kind === 'Secret' ? 'base64' : 'utf8';
  const packed = Buffer.from(stored.data?.release ?? '', encoding).toString();
  const record = readJson(gunzipSync(Buffer.from(packed, 'base64')).toString()) as { info: object };
  record.info = { ...record.info, status: 'failed', description: 'Interrupted' };
  const release = Buffer.from(gzipSync(JSON.stringify(record)).toString('base64')).toString(encoding);
  const { name, namespace = '', resourceVersion } = stored.metadata;
  const patch = { metadata: { resourceVersion, labels: { status: 'failed' } }, data: { release } };
  await client.patch(resource, name, 'merge', patch, { namespace, signal });
}
