/** The parts that provide the cluster's settings to a node. */

import { type BuiltIn, disabledBuiltIns } from '../../machinery/settings/built-ins.ts';
import type { SettingsUpdate } from '../../rpc/messages/settings.ts';
import type { Handlers } from '../../rpc/table.ts';
import type { Updates } from '../membership/worker-part.ts';
import type { PartContext } from '../part.ts';
import type { Encryption } from '../state/encryption.ts';
import { backupTargetWriter } from './backup-target-file.ts';
import { SettingsWatcher } from './node.ts';
import { workerReport } from './plan.ts';

export function settingsPart(node: PartContext & { encryption: Encryption }) {
  const { config, encryption, defer, logger } = node;
  const shared = new SettingsWatcher({
    file: config,
    store: encryption.store.local,
    saveBackupTarget: backupTargetWriter(node),
    logger: logger.child({ part: 'settings' }),
  });
  defer(() => shared.close());
  const handlers: Handlers<'GET /settings'> = { 'GET /settings': async () => shared.report() };
  return { shared, handlers };
}

export function workerSettingsPart(
  node: PartContext & {
    updates: Updates;
    agent: { balanceAt(addresses: readonly string[]): void; trustProxies(ranges: readonly string[]): void };
    disableBuiltIns(names: readonly BuiltIn[]): void;
  },
) {
  const { config, agent } = node;
  const writeBackupTarget = backupTargetWriter(node);
  let latest: SettingsUpdate | undefined;
  node.updates(({ settings }) => {
    latest = settings;
    const { now, held } = workerReport(config, settings);
    agent.balanceAt((now.loadBalancer ?? config.loadBalancer).addresses);
    agent.trustProxies((now.ingress ?? config.ingress).trustedProxies);
    node.disableBuiltIns(disabledBuiltIns(now.builtIns));
    const note = held.includes('backup') ? { backup: now.backup, backupOfFiles: settings.backupOfFiles } : undefined;
    writeBackupTarget(note);
  });
  return { latestSettings: () => latest };
}
