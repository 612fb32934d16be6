/**
 * The leader seeds ClusterSettings once with the sections of its file that the object lacks. From then on the object takes
 * precedence.
 */

import type { Logger } from '../../lib/logging/logger.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { Client } from '../../machinery/client/client.ts';
import { EventRecorder } from '../../machinery/client/events.ts';
import type { ClusterSettings } from '../../machinery/kinds/types.ts';
import { clusterSettings } from '../../machinery/resources/resources.ts';
import { backupOfFiles, sectionsOf, settingsName } from '../../machinery/settings/cluster-settings.ts';
import { ifFound, isReason } from '../../machinery/values/status.ts';
import type { ClusterPart } from '../../rpc/messages/settings.ts';
import type { SettingsWatcher } from './node.ts';
import { backupFingerprint, missingSections } from './plan.ts';

export interface TakeOver {
  client: Client;
  nodeName: string;
  /** This node's configuration. */
  file: ClusterPart;
  clock: Clock;
  logger: Logger;
}

/** Seeds again whenever the object is deleted. Rejects when the signal aborts, or like seedSettings. */
export async function ensureSettings(takeOver: TakeOver, settings: Pick<SettingsWatcher, 'missing'>, signal: AbortSignal) {
  for (;;) {
    await seedSettings(takeOver, signal);
    await settings.missing(signal);
  }
}

/** Seeds the settings, and creates the object, so that `kubectl edit` finds it. StatusError 409 on a concurrent write: retry. */
export async function seedSettings({ client, nodeName, file, clock, logger }: TakeOver, signal: AbortSignal): Promise<void> {
  const present = await ifFound(client.get(clusterSettings, settingsName, { signal }));
  const spec = missingSections(file, sectionsOf(present));
  if (present && Object.keys(spec).length === 0) return;
  const marked = spec.backup && { annotations: { [backupOfFiles]: backupFingerprint(file) } };
  const write = (spec: ClusterSettings['spec']) => {
    if (!present) return client.create(clusterSettings, { metadata: { name: settingsName, ...marked }, spec }, { signal });
    const metadata = { resourceVersion: present.metadata.resourceVersion, ...marked };
    return client.patch(clusterSettings, settingsName, 'merge', { metadata, spec }, { signal });
  };
  const events = new EventRecorder({ client, component: 'kontiki', host: nodeName, clock, logger, signal });
  let written: ClusterSettings;
  try {
    written = await write(spec);
  } catch (error) {
    // The virtual IP is invalid for this network. Everything else was validated with the file.
    if (!spec.api || !isReason(error, 'Invalid')) throw error;
    delete (spec as Partial<Record<string, object>>).api;
    written = await write(spec);
    const message = `api.sharedAddress in the configuration of ${nodeName} is ignored: ${error.message}`;
    logger.error({}, message);
    events.record(written, 'Warning', 'SettingRefused', message);
    await events.flush();
  }
  const sections = Object.keys(spec);
  if (sections.length === 0) return;
  const message = `Imported cluster settings from the configuration file of ${nodeName}: ${sections.join(', ')}. They now apply to all nodes. To change them: kubectl edit clustersettings`;
  logger.info({ sections }, message);
  events.record(written, 'Normal', 'SettingsTakenOver', message);
  await events.flush();
}
