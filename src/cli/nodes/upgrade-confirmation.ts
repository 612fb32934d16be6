/** The owner's consent to enforced changes. It is valid for one upgrade: the first node uses it up. */

import { version } from '../../lib/version.ts';
import type { Client } from '../../machinery/client/client.ts';
import { clusterSettings } from '../../machinery/resources/resources.ts';
import { settingsName } from '../../machinery/settings/cluster-settings.ts';
import { impactsOf } from '../release-changes/impact.ts';
import { surveyOf, versionsOf } from '../release-changes/survey.ts';
import { releaseChanges } from '../release-changes/table.ts';

/**
 * On ClusterSettings, because releases before 1.1.0 can store it there. Its value is `VERSION STATE`. The state is the time of the
 * confirmation, until the first node sets `used`, or `unneeded` if it has passed without one.
 */
const confirmedAnnotation = 'kontiki.io/confirmed-upgrade';

/** Enough to upload the binary. An upgrade that never starts must not leave its confirmation to a later one. */
const validMs = 60 * 60_000;

async function setState(client: Client, to: string, state: string): Promise<void> {
  const patch = { metadata: { annotations: { [confirmedAnnotation]: `${to} ${state}` } } };
  await client.patch(clusterSettings, settingsName, 'merge', patch);
}

export function recordConfirmation(client: Client, to: string, nowMs: number): Promise<void> {
  return setState(client, to, new Date(nowMs).toISOString());
}

/** Resolves with the objects that lack a confirmation. Without any, the node may install this version. */
export async function admitNode(client: Client, nowMs: number, changes = releaseChanges): Promise<string[]> {
  const survey = surveyOf(client);
  const versions = await versionsOf(survey);
  if (versions.every((one) => one === version)) return [];

  const [settings] = await survey.list(clusterSettings);
  const [to, state = ''] = settings?.metadata.annotations?.[confirmedAnnotation]?.split(' ') ?? [];

  if (to === version && Math.abs(nowMs - Date.parse(state)) < validMs) {
    await setState(client, version, 'used');
    return [];
  }

  // Objects that change during the upgrade must not roll it back.
  const isUnderWay = to === version && versions.includes(version);
  if (isUnderWay && ['used', 'unneeded'].includes(state)) return [];

  const objects = (await impactsOf(survey, changes)).flatMap((impact) => impact.objects);
  if (settings && objects.length === 0) await setState(client, version, 'unneeded');
  return objects;
}
