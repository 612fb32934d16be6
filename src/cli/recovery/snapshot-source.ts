/** Resolves a snapshot argument: a file, a backup directory or bucket, one backup in it, or `latest`. */

import { statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { sharedTargetProblem } from '../../backup/hold.ts';
import { repositoryIds } from '../../backup/repository.ts';
import type { Retention } from '../../backup/retention.ts';
import { type BackupTarget, isBucket, openTarget, type Stored } from '../../backup/targets/index.ts';
import { backupOf, loadSuccession, targetAt } from '../../cluster/backup/cli.ts';
import { knownBackup } from '../../cluster/settings/cli.ts';
import type { NodeConfig } from '../../config/config.ts';
import { pathsOf } from '../../config/paths.ts';
import { userFiles } from '../../host/linux/file-systems/user-files.ts';
import { linuxFiles } from '../../host/linux/index.ts';
import { systemClock } from '../../lib/time/clock.ts';
import type { BackupStatus } from '../../rpc/messages/backup.ts';
import type { AccessOptions } from '../client/api-access.ts';
import { callDaemon } from '../client/control-client.ts';
import { canBeNode, noClusterText } from '../client/this-host.ts';
import { CliError, commandFailed, usageError } from '../terminal/errors.ts';
import { say } from '../terminal/output.ts';
import { stderr } from '../terminal/streams.ts';
import { relayForReading, type TargetRelay } from './target-relay.ts';

export interface SnapshotSource {
  /** A file path, `-`, or an object URL. */
  name: string;
  /** Reads a source that is not a file. */
  read?: () => AsyncIterable<Uint8Array>;
}

/** A target, and what the cluster knows of it. */
export interface OpenedTarget {
  to: string;
  target: BackupTarget;
  isRelayed: boolean;
  retention: Retention;
  /** These two are undefined on a host without a daemon that knows them: reading backups needs no cluster. */
  status(): Promise<BackupStatus | undefined>;
  clusterId(): Promise<string | undefined>;
}

/**
 * `named` is a directory or bucket that this host reaches. Default: the backup target of the cluster or of this node's
 * configuration. With `access`, a workstation reaches that through the API.
 */
export async function openBackupTarget(
  named: string | undefined,
  config: NodeConfig,
  access?: AccessOptions,
): Promise<OpenedTarget> {
  const relay = named === undefined && access ? await relayForReading(access, config) : undefined;
  if (relay) return openRelayed(relay);

  const backup = knownBackup(linuxFiles, config);
  const place = named ?? backup.to;
  if (place === undefined) {
    const fix = 'pass a directory with backups, or s3://BUCKET/PREFIX';
    const lacking = access && access.config === undefined && noClusterText();
    if (lacking) throw usageError(`${lacking}; to read backups without a cluster, ${fix}`);
    throw usageError(`no backup target is configured on this node (backup.to): ${fix}`);
  }
  const to = withoutSlash(place);
  if (!isBucket(to) && canBeNode) await userFiles.probe(to);

  const socket = pathsOf(config.dataDir).controlSocket;
  return {
    to,
    target: await openTarget(targetAt(to, backup), systemClock),
    isRelayed: false,
    retention: backup,
    status: async () => (await callDaemon(socket, 'GET /status').catch(() => undefined))?.backups,
    clusterId: async () => (await callDaemon(socket, 'GET /backup-settings').catch(() => undefined))?.settings?.clusterId,
  };
}

async function openRelayed(relay: TargetRelay): Promise<OpenedTarget> {
  const { nodeName, clusterId } = relay.description;
  const { files: target, retention, lastUse, ...place } = relay.target;
  const to = withoutSlash(place.to);
  // Each node may have its own disk at that path.
  if (lastUse?.repositoryId && lastUse.nodeName !== nodeName && !(await repositoryIds(target)).includes(lastUse.repositoryId))
    say(`WARNING: ${to} on ${nodeName} lacks the last backup: mount it there, or run this on ${lastUse.nodeName}`, stderr);
  return { to, target, isRelayed: true, retention, status: () => relay.status(), clusterId: async () => clusterId };
}

const withoutSlash = (to: string): string => to.replace(/(?<=.)\/+$/, '');

export const statesIn = async (target: BackupTarget): Promise<Stored[]> =>
  (await target.list('')).filter(({ name }) => name.endsWith('.snapshot'));

/** A path that is not a file is returned unchanged, so that its reader reports the error. */
export async function snapshotSource(named: string, config: NodeConfig, access?: AccessOptions): Promise<SnapshotSource> {
  const found = named === '-' ? undefined : statSync(named, { throwIfNoEntry: false });
  if (found?.isDirectory()) return latestAt(named, config);
  if (found || named === '-') return { name: named };
  if (named === 'latest') return latestAt(undefined, config, access);
  if (isBucket(named))
    return named.endsWith('.snapshot') ? one(dirname(named), basename(named), config) : latestAt(named, config);
  if (!backupOf(named)) return { name: named };

  // The name is as `backup list` shows it.
  const relay = access && (await relayForReading(access, config));
  if (relay) return stateIn(await openRelayed(relay), named);
  const { to } = knownBackup(linuxFiles, config);
  return to === undefined ? { name: named } : one(to, named, config);
}

async function latestAt(requested: string | undefined, config: NodeConfig, access?: AccessOptions): Promise<SnapshotSource> {
  const opened = await openBackupTarget(requested, config, access);
  const { to, target } = opened;
  const stored = await statesIn(target);
  const candidates = await (await loadSuccession()).latestOfEachCluster(target);
  const latest = candidates.length > 1 ? await ofRunningCluster(candidates, opened) : candidates[0];
  if (latest) {
    await refuseShared(target, backupOf(latest)!.id, 'kontiki backup list');
    return stateIn(opened, latest);
  }

  if (candidates.length > 1) {
    const choices = candidates.map((name) => `\n  ${to}/${name}`).join('');
    const message = `${to} has backups of ${candidates.length} clusters; pass the one that you want. The latest of each:${choices}`;
    throw new CliError('AmbiguousBackup', message, { candidates });
  }
  const others =
    stored.length > 0 ? `; pass one of its files: ${stored.map(({ name }) => name).join(', ')}` : '; is its disk mounted?';
  throw commandFailed(`no backups in ${to}${isBucket(to) && stored.length === 0 ? '' : others}`);
}

/** For `latest`. `listing` is the command that shows the names. */
export async function refuseShared(target: BackupTarget, clusterId: string, listing: string): Promise<void> {
  const problem = await sharedTargetProblem(target, clusterId);
  if (problem) throw new CliError('AmbiguousBackup', `${problem}: pass a name from ${listing}`);
}

async function ofRunningCluster(names: readonly string[], { status }: OpenedTarget): Promise<string | undefined> {
  // Without a response, the user is asked to choose.
  const own = backupOf((await status())?.last?.name ?? '')?.id;
  return names.find((name) => backupOf(name)?.id === own);
}

async function one(named: string, name: string, config: NodeConfig): Promise<SnapshotSource> {
  if (!isBucket(named)) return { name: join(named, name) };
  return stateIn(await openBackupTarget(named, config), name);
}

function stateIn({ to, target, isRelayed }: OpenedTarget, name: string): SnapshotSource {
  return isRelayed || isBucket(to) ? { name: `${to}/${name}`, read: () => target.read(name) } : { name: join(to, name) };
}
