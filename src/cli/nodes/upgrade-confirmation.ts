/** The owner's consent to this release's changes. It is valid for one upgrade: the first node uses it up. */

import { version } from '../../lib/version.ts';
import type { Client } from '../../machinery/client/client.ts';
import { clusterSettings } from '../../machinery/resources/resources.ts';
import { settingsName } from '../../machinery/settings/cluster-settings.ts';
import type { Api } from '../client/api-access.ts';
import { type Impact, impactsOf } from '../release-changes/impact.ts';
import { refusalsOf } from '../release-changes/refusals.ts';
import { hasEarlierRelease, surveyOf, versionsOf } from '../release-changes/survey.ts';
import { releaseChanges } from '../release-changes/table.ts';

/** On ClusterSettings. Its value is `VERSION STATE`. The state is the time of the confirmation, until the first node has passed. */
const confirmedAnnotation = 'kontiki.io/confirmed-upgrade';
const startedState = 'used';

/** Enough to upload the binary. An upgrade that never starts must not leave its confirmation to a later one. */
const validMs = 60 * 60_000;

async function setState(client: Client, to: string, state: string): Promise<void> {
  const patch = { metadata: { annotations: { [confirmedAnnotation]: `${to} ${state}` } } };
  await client.patch(clusterSettings, settingsName, 'merge', patch);
}

export function recordConfirmation(client: Client, to: string, nowMs: number): Promise<void> {
  return setState(client, to, new Date(nowMs).toISOString());
}

/** Resolves with the refusals, or else the changes that lack a confirmation. Without any, the node may install this version. */
export async function admitNode(api: Api, nowMs: number, changes = releaseChanges): Promise<Impact[]> {
  const { client } = api;
  const survey = surveyOf(client);
  const versions = await versionsOf(survey);
  if (!hasEarlierRelease(versions)) return [];

  const [settings] = await survey.list(clusterSettings);
  const [to, state = ''] = settings?.metadata.annotations?.[confirmedAnnotation]?.split(' ') ?? [];
  // Nothing that changes during the upgrade may roll it back.
  const isUnderWay = to === version && state === startedState && versions.includes(version);
  if (isUnderWay) return [];

  const refusals = await refusalsOf(api, survey);
  if (refusals.length > 0) return refusals;

  const isConfirmed = to === version && Math.abs(nowMs - Date.parse(state)) < validMs;
  const impacts = isConfirmed ? [] : await impactsOf(survey, changes);
  if (settings && impacts.length === 0) await setState(client, version, startedState);
  return impacts;
}
