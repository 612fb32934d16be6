/** `kontiki setup backups`. */
import { locationOf } from '../../backup/repository.ts';
import { isBucket, openTarget, type TargetSettings } from '../../backup/targets/index.ts';
import { targetAt } from '../../cluster/backup/cli.ts';
import { type NodeConfig, pathsOf } from '../../config/config.ts';
import { loadConfig } from '../../config/linux/load.ts';
import { userFiles } from '../../host/linux/file-systems/user-files.ts';
import { poll } from '../../lib/async/poll.ts';
import { systemClock } from '../../lib/time/clock.ts';
import type { ClusterSettings } from '../../machinery/kinds/types.ts';
import { persistentVolumeClaims, persistentVolumes } from '../../machinery/resources/resources.ts';
import { checkSettings } from '../../machinery/settings/cluster-settings.ts';
import { lacksText } from '../../machinery/volumes/backup-report.ts';
import { type BackupKey, backupChange, backupKeyPath, wantsBackup } from '../../machinery/volumes/backups.ts';
import type { LastBackup } from '../../rpc/messages/backup.ts';
import { type Api, selectsIdentity } from '../client/api-access.ts';
import { backUpOwnClaim, forAdministrators } from '../client/cluster-rights.ts';
import { callDaemon } from '../client/control-client.ts';
import { isNode } from '../client/remote-node.ts';
import { isControlPlane, TargetRelay } from '../recovery/target-relay.ts';
import { backUpNow } from '../recovery/volume-backup-request.ts';
import { commandFailed, usageError } from '../terminal/errors.ts';
import { say } from '../terminal/output.ts';
import { withProgress } from '../terminal/progress.ts';
import type { Ask } from './answers.ts';
import { askBucket, type BucketOptions, checkBucket } from './bucket.ts';
import { apply, readSettings, type SetupOptions, settingsChange, show } from './changes.ts';

export type BackupOptions = SetupOptions & BucketOptions;

/** The node that checks the target, and makes the first backup of the state. */
interface BackupNode {
  name: string;
  /** Throws unless the target can be used. Returns warnings. */
  check(place: TargetSettings): Promise<string[]>;
  uses(location: string): Promise<boolean>;
  backUp(): Promise<LastBackup>;
}

const ownSettingsFix = 'remove the section backup from its configuration file, and restart it';
/** The wait for the new settings to take effect. They stay set when it fails. */
const waiting = { clock: systemClock, intervalMs: 250, timeoutMs: 60_000 };

export async function setUpBackups(api: Api, ask: Ask, named: string | undefined, options: BackupOptions): Promise<void> {
  const present = (await readSettings(api).catch(forAdministrators(backUpOwnClaim))).spec?.backup;
  const to = named ?? present?.to;
  if (to === undefined) throw usageError('no backup target is set yet: pass a directory, or s3://BUCKET/PREFIX');
  if (!options.dryRun && to !== present?.to) await requireKeyChoice(api);

  const node = options.dryRun ? undefined : await backupNode(api, to, options);

  if (!isBucket(to) && (options.endpoint ?? options.region) !== undefined)
    throw usageError('--endpoint and --region are for a target such as s3://BUCKET/PREFIX');
  const s3 = isBucket(to) ? await askBucket(ask, named, present, options) : undefined;
  const change = settingsChange(await readSettings(api), { backup: { to, allVolumes: true, ...(s3 && { s3 }) } });
  if (!node) return show(api, [change]);

  const { spec } = (await apply(api, change, true)) as ClusterSettings;
  const { backup } = checkSettings(spec).value as Pick<NodeConfig, 'backup'>;
  for (const warning of await withProgress(`checking ${to}`, node.check(targetAt(to, backup)))) say(`WARNING: ${warning}`);

  await apply(api, change);
  say(`the cluster state and all local and replicated volumes are backed up to ${to} every ${backup.every}`);
  if (!(await poll(waiting, () => node.uses(locationOf(targetAt(to, backup))))))
    throw commandFailed(`${node.name} does not use the new settings: ${ownSettingsFix}`);
  await backUpNow(api, await selectedVolumes(api), (line) => say(line));
  const { name, encrypted, points } = await withProgress('saving the state', node.backUp());
  say(`saved ${name}; to verify it: kontiki backup verify${encrypted ? ' --recovery-key FILE' : ''}`);
  if (points?.lacks) say(`WARNING: it ${lacksText(points.lacks)}; kontiki doctor shows the fix`);
}

/** Throws if there is no such node. A worker does not get the keys of a bucket. */
async function backupNode(api: Api, to: string, options: BackupOptions): Promise<BackupNode> {
  const config = loadConfig(options.config);
  const isThisNode = options.config !== undefined || isControlPlane(config) || (isNode(config) && !isBucket(to));
  return isThisNode && !selectsIdentity(options) ? thisNode(api, config) : relayedNode(api);
}

async function thisNode(api: Api, config: NodeConfig): Promise<BackupNode> {
  const { controlSocket } = pathsOf(config.dataDir);
  await callDaemon(controlSocket, 'GET /settings');
  return {
    name: 'this node',
    async check(place) {
      if (isBucket(place.to)) return checkBucket(api, place, isControlPlane(config) ? config.nodeName : undefined);
      await userFiles.probe(place.to);
      await (await openTarget(place, systemClock)).checkWritable();
      return [];
    },
    async uses(location) {
      const { held, now } = await callDaemon(controlSocket, 'GET /settings');
      // A worker does not get settings that have a secret.
      const place = now.backup?.to === undefined ? undefined : targetAt(now.backup.to, now.backup);
      return held.includes('backup') && (!now.backup || (place !== undefined && locationOf(place) === location));
    },
    backUp: () => callDaemon(controlSocket, 'POST /backup', undefined, 0),
  };
}

async function relayedNode(api: Api): Promise<BackupNode> {
  const relay = await TargetRelay.open(api);
  const { nodeName: name, isFromFile } = relay.description;
  if (isFromFile) throw commandFailed(`${name} has backup settings of its own: ${ownSettingsFix}`);
  return {
    name,
    check: (place) => (isBucket(place.to) ? checkBucket(api, place, name) : relay.examine(place).then(() => [])),
    uses: async (location) => (await TargetRelay.open(api, name)).description.target?.location === location,
    backUp: () => relay.backUp(),
  };
}

/** Backups start as soon as there is a target. */
async function requireKeyChoice(api: Api): Promise<void> {
  if ((await api.request<Partial<BackupKey>>('GET', backupKeyPath)).sinceMs !== undefined) return;
  throw usageError(
    'first create the recovery key: kontiki backup key create recovery.key; or, for no encryption: kontiki backup key off',
  );
}

/** The leader marks the volumes a moment after the setting has changed. */
async function selectedVolumes({ client }: Api) {
  const selected = await poll(waiting, async () => {
    const [volumes, claims] = await Promise.all([client.list(persistentVolumes), client.list(persistentVolumeClaims)]);
    const claimOf = new Map(claims.items.map((claim) => [claim.spec?.volumeName, claim]));
    const isPending = volumes.items.some((volume) => {
      const claim = claimOf.get(volume.metadata.name);
      return claim && volume.status?.phase === 'Bound' && backupChange(volume, claim, true);
    });
    return !isPending && volumes.items.filter(wantsBackup);
  });

  if (!selected) throw commandFailed('the leader has not yet selected all volumes; later, run: kontiki backup create --volumes');
  return selected;
}
