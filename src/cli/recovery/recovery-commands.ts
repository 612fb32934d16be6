/** `kontiki backup` and `kontiki quorum`: backups and disaster recovery. */

import { constants, existsSync, statSync } from 'node:fs';
import { access } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { Command } from 'commander';
import { readable } from '../../backup/encryption.ts';
import { isBucket } from '../../backup/target.ts';
import type { EncryptedSnapshot, SingleMember, VerifiedSnapshot } from '../../cluster/backup/cli.ts';
import { loadRecover, loadRestore, loadSnapshotFiles, RecoveryError } from '../../cluster/backup/cli.ts';
import { loadReachable } from '../../cluster/membership/cli.ts';
import { knownBackup } from '../../cluster/settings/cli.ts';
import { pathsOf } from '../../config/config.ts';
import { loadConfig } from '../../config/linux/load.ts';
import { linuxFiles, linuxHost } from '../../host/linux/index.ts';
import { errorCode, errorMessage } from '../../lib/errors.ts';
import { isStandardOutput, outputAt } from '../../lib/files/output.ts';
import { lacksFix, lacksText } from '../../machinery/volumes/backup-report.ts';
import { type AccessOptions, selectsIdentity, withAccess, withNamespace } from '../client/api-access.ts';
import { callCluster, streamFromCluster } from '../client/cluster-call.ts';
import { backUpOwnClaim, forAdministrators } from '../client/cluster-rights.ts';
import { callDaemon } from '../client/control-client.ts';
import { confirmed } from '../terminal/confirmation.ts';
import { commandFailed, usageError } from '../terminal/errors.ts';
import { print, say, socketOf, wantsJson, withConfig, withOutput } from '../terminal/output.ts';
import { withProgress } from '../terminal/progress.ts';
import { stderr, stdout } from '../terminal/streams.ts';
import { otherRestores } from '../tree/restores.ts';
import { addBackupKeyCommands } from './backup-key-commands.ts';
import { dirsShown, planShown } from './recovery-json.ts';
import { type RecoveryKeyOptions, recoveryKeys, unlock, withRecoveryKey } from './recovery-key.ts';
import { aliveLines, encryptedText, inspectionText, lonePeerText, planText, snapshotText } from './recovery-text.ts';
import { type ClusterKeyOptions, encryptedValuesOptions, type StateRestoreOptions } from './state-options.ts';
import type { TargetRelay } from './target-relay.ts';

interface SnapshotOptions extends RecoveryKeyOptions, AccessOptions {
  output?: string;
}

interface SaveOptions extends AccessOptions {
  volumes?: true;
  pvc?: string[];
  output?: string;
}

interface RecoverCommandOptions extends ClusterKeyOptions {
  config?: string;
  output?: string;
  from?: string[];
  yes?: boolean;
}

/** Maximum number of directories for --from. */
const fromMax = 16;
const onHolders = 'cluster.key from the data directory of a control-plane node';

const sourceHelp = `
FILE may also be:
  latest                   the latest backup in the backup target (backup.to)
  NAME                     a name from "kontiki backup list"
  DIRECTORY                the latest backup in that directory
  s3://BUCKET/PREFIX       the latest backup under that prefix
  s3://BUCKET/PREFIX/NAME  that backup`;

/** The caller gives `restore` its action. */
export function addRecoveryCommands(program: Command): { restore: Command } {
  const clusterKey = [
    '--cluster-key <file>',
    'cluster.key from the data directory of a control-plane node of that cluster',
  ] as const;
  const discardSecrets = ['--discard-secrets', 'continue without cluster.key; encrypted objects are lost'] as const;
  const backup = program
    .command('backup')
    .topic('Backup and disaster recovery', 1)
    .description('back up and restore the whole cluster state');
  const command = (usage: string, description: string) => backup.command(usage).description(description);
  const saving =
    'back up the state of the running cluster. Writes to FILE (- is standard output), or else to the backup target (backup.to). Without a recovery key the backup is not encrypted: keep it safe. For the data of PVCs, add --volumes';
  withOutput(withAccess(withNamespace(command('create [file]', saving), 'PVC')))
    .option(
      '--volumes',
      'first back up all PVCs that have scheduled backups, to the backup target. Fails if the new recovery point lacks a PVC',
    )
    .option('--pvc <names...>', 'back up only these PVCs to the backup target, and not the state')
    .runs('anywhere')
    .examples(
      'kontiki backup create',
      'kontiki backup create cluster.snapshot',
      'kontiki backup create --volumes',
      'kontiki backup create --pvc data wal -n shop',
    )
    .action(create);
  const listing =
    'list the recovery points, and whether each is complete. TARGET is a directory or s3://BUCKET/PREFIX; the default is backup.to';
  withOutput(withAccess(command('list [target]', listing)))
    .runs('anywhere')
    .examples('kontiki backup list', 'kontiki backup list s3://backups/kontiki')
    .action(list);
  const verifying =
    'verify a cluster backup, or the whole backup target. With FILE it shows the contents of that cluster backup; - is standard input. Without FILE it reads all recovery points and volume backups, and reports what is missing. Needs no cluster';
  withRecoveryKey(withOutput(withAccess(command('verify [file]', verifying))))
    .option('--volumes', 'verify all recovery points and volume backups in FILE, a directory or s3://BUCKET/PREFIX')
    .addHelpText('after', sourceHelp)
    .runs('anywhere')
    .examples('kontiki backup verify latest', 'kontiki backup verify')
    .action(verify);
  const restoring = `restore the whole cluster from a backup. Bootstraps a new cluster on this node; the other nodes join it afterwards. Without --full, only the state is restored. - is standard input. ${otherRestores('backup restore')}`;
  const restore = withRecoveryKey(withOutput(withConfig(command('restore <file>', restoring))))
    .option(...clusterKey)
    .option(...discardSecrets)
    .option('--yes', 'do not ask')
    .addHelpText('after', sourceHelp);
  const resuming =
    'resume scheduled backups after a restore, or their pruning after an alert. Run it only if this cluster replaces the original, or owns the target';
  withAccess(command('resume', resuming)).runs('anywhere').examples('kontiki backup resume').action(resume);
  const initializing =
    'accept an empty backup target in place of an earlier one, such as a new disk. TARGET is a directory or s3://BUCKET/PREFIX; the default is backup.to';
  withAccess(command('init [target]', initializing))
    .runs('anywhere')
    .examples('kontiki backup init')
    .action(async (named: string | undefined, options: SnapshotOptions) =>
      (await import('./backup-init.ts')).initRepository(named, options),
    );
  addBackupKeyCommands(backup);
  const quorum = program
    .command('quorum')
    .topic('Backup and disaster recovery', 2)
    .description('recover a cluster that has lost quorum');
  const recovering = `recover from permanent loss of quorum, without a backup. Makes this node a single-node cluster, from the most recent Raft log available. Stop the daemon first. ${otherRestores('quorum recover')}`;
  withOutput(withConfig(quorum.command('recover').description(recovering)))
    .option('--from <directories...>', 'data directories of other nodes, such as copies of their disks')
    .option(...clusterKey)
    .option(...discardSecrets)
    .option('--yes', 'do not ask')
    .runs({
      text: 'Needs a node.',
      // Other nodes' disks can be recovered on any host, and with -o json the command reports its own failure.
      of: ({ from, output }) => (from || output ? 'host' : 'node'),
    })
    .examples('kontiki quorum recover', 'kontiki quorum recover --from /mnt/node-2/var/lib/kontiki')
    .action(recoverHere);
  return { restore };
}

async function create(file: string | undefined, options: SaveOptions): Promise<void> {
  const { volumes, pvc } = options;
  if (pvc && (volumes || file !== undefined))
    throw usageError('--pvc takes neither --volumes nor a file; for a file: kontiki volume backup create PVC FILE');

  const backUpVolumes = async () => (await import('./volume-backup-request.ts')).backUpVolumes(pvc, options);
  if (pvc) return backUpVolumes();

  const { relayForSaving } = await import('./target-relay.ts');
  const refused = forAdministrators(backUpOwnClaim);
  const relay = file === undefined ? await relayForSaving(options, loadConfig(options.config)).catch(refused) : undefined;
  if (volumes) {
    // The volumes are not backed up unless the state can follow.
    await (file === undefined ? relay?.target.files.checkWritable() : checkSavable(file, options));
    await backUpVolumes();
  }
  await (file === undefined ? saveBackup(relay, options) : save(file, options));
}

async function checkSavable(file: string, options: SaveOptions): Promise<void> {
  // Like a snapshot, this call is only for administrators.
  await callCluster(options, 'GET /rotation');

  // A pipe must be opened only once.
  const found = isStandardOutput(file) ? undefined : statSync(file, { throwIfNoEntry: false });
  if (found && !found.isFile() && !found.isDirectory()) return;
  const output = await outputAt(file);
  if ('file' in output) await access(dirname(output.file), constants.W_OK);
}

async function save(file: string, options: SaveOptions): Promise<void> {
  const isJson = wantsJson(options);
  const { clusterKey } = pathsOf(loadConfig(options.config).dataDir);
  const { saveSnapshotFile } = await loadSnapshotFiles();
  const to = isStandardOutput(file) ? stderr : stdout;
  const saving = saveSnapshotFile(file, () => streamFromCluster(options, 'POST /snapshot'));
  const saved = await withProgress('saving a backup', saving);
  show(saved, 'saved', isJson, to);
  if (!isJson && !('encrypted' in saved))
    say(keyToKeep(!selectsIdentity(options) && existsSync(clusterKey) ? clusterKey : onHolders), to);
}

const keyToKeep = (where: string) =>
  `  secrets   encrypted: restoring them requires ${where}; keep a copy of it elsewhere\n` +
  '  the rest  not encrypted; to encrypt it: kontiki backup key create';

/** The daemon creates it, like all other backups at that target. */
async function saveBackup(relay: TargetRelay | undefined, options: SaveOptions): Promise<void> {
  const isJson = wantsJson(options);
  const saving = relay ? relay.backUp() : callDaemon(socketOf(options.config), 'POST /backup', undefined, 0);
  const { name, to, bytes, nodeName, savedMs, encrypted = false, points } = await withProgress('saving a backup', saving);
  const lacks = points?.lacks ?? [];
  if (isJson) {
    print({ name, to, bytes, nodeName, savedAt: new Date(savedMs).toISOString(), encrypted, lacks });
  } else {
    say(`${to.replace(/\/+$/, '')}/${name}: saved, checksum verified (${bytes} bytes)`);
    say(encrypted ? '  encrypted: restoring it requires the recovery key' : keyToKeep(onHolders));
  }
  if (lacks.length === 0) return;

  const partial = `the recovery point ${lacksText(lacks)}: ${lacksFix}`;
  if (options.volumes) throw commandFailed(partial);
  say(`WARNING: ${partial}`, stderr);
}

async function list(location: string | undefined, options: SnapshotOptions): Promise<void> {
  await (await import('./point-list.ts')).listRecoveryPoints(location, options);
}

async function verify(named: string | undefined, options: SnapshotOptions & { volumes?: true }): Promise<void> {
  if (named === undefined || options.volumes) return (await import('./target-verify.ts')).verifyTarget(named, options);

  const isJson = wantsJson(options);
  const secrets = recoveryKeys(options);
  const { verifySnapshot, verifySnapshotFile } = await loadSnapshotFiles();
  let file = named;
  try {
    const { snapshotSource } = await import('./snapshot-source.ts');
    const source = await snapshotSource(named, loadConfig(options.config), options);
    const { name, read } = source;
    file = name;
    await unlock(source, secrets, options);
    const verified = read
      ? verifySnapshot(readable(read(), secrets)).then((found) => ({ ...found, file }))
      : verifySnapshotFile(file, secrets);
    show(await withProgress(`reading ${file}`, verified), 'valid', isJson);
  } catch (error) {
    if (!isJson) throw error;
    print({ file, valid: false, problem: errorCode(error) ?? 'Unknown', message: errorMessage(error) });
    process.exitCode = 1;
  }
}

function show(snapshot: VerifiedSnapshot | EncryptedSnapshot, what: string, isJson: boolean, to = stdout): void {
  const text = () => ('encrypted' in snapshot ? encryptedText(snapshot, what) : snapshotText(snapshot, what));
  say(isJson ? JSON.stringify({ valid: true, ...snapshot }, null, 2) : text(), to);
}

async function resume(options: AccessOptions): Promise<void> {
  const { wasPaused, accepted = [] } = await callCluster(options, 'POST /backup/resume');
  if (wasPaused || accepted.length === 0) say(wasPaused ? 'backups are resumed' : 'backups were not paused');
  if (accepted.length > 0)
    say(
      "pruning is resumed, also of the backups that stopped it. To make this cluster's data the latest: kontiki backup create --volumes",
    );
}

export async function restoreState(named: string, options: StateRestoreOptions): Promise<void> {
  await showOutcome(options, async (found, report, confirm) => {
    const config = loadConfig(options.config);
    const { verifySnapshotFile } = await loadSnapshotFiles();
    const { checkRestorable, restoreSnapshot, withSnapshotFile } = await loadRestore();
    checkRestorable(config);
    const { snapshotSource } = await import('./snapshot-source.ts');
    const origin = await snapshotSource(named, config);
    const { name: source, read } = origin;
    const secrets = recoveryKeys(options);
    await unlock(origin, secrets, options);
    const { reachableMembers } = await loadReachable();
    const fromFile = async (file: string) => {
      const snapshot = { ...(await withProgress(`reading ${source}`, verifySnapshotFile(file, secrets))), file: source };
      found.snapshot = snapshot;
      report(snapshotText(snapshot, 'valid'));
      report(
        `\nA new cluster will be created from this backup in ${config.dataDir}. This node (${config.nodeName}) will be its only member.`,
      );
      report(
        'Nodes of the old cluster must be reset before they can join. Make sure that they are powered off: their pods may still be running.',
      );
      report('Only the cluster state is restored. To restore volumes and imported images too, add --full.');
      const probing = reachableMembers(linuxHost().network, snapshot.header.members);
      const alive = await withProgress('checking whether the old nodes are still reachable', probing);
      found.alive = alive;
      for (const line of aliveLines(alive)) report(line);
      if (!(await confirm('Restore it?'))) return undefined;
      return withProgress('restoring', restoreSnapshot(config, file, { ...encryptedValuesOptions(options), secrets }));
    };
    return withSnapshotFile(config.dataDir, read ? read() : source, fromFile, withProgress);
  });
}

async function recoverHere(options: RecoverCommandOptions): Promise<void> {
  await showOutcome(options, async (found, report, confirm) => {
    const from = options.from ?? [];
    if (from.length > fromMax) throw usageError(`--from takes at most ${fromMax} directories`);
    const backup = from.find((each) => isBucket(each) || each.endsWith('.snapshot'));
    if (backup) throw usageError(`--from takes data directories; for a backup: kontiki backup restore ${backup}`);
    const config = loadConfig(options.config);
    const { recover } = await loadRecover();
    return recover({
      config,
      from,
      encrypted: encryptedValuesOptions(options),
      onInspected: (inspected) => {
        found.folders = dirsShown(inspected);
        report(inspectionText(inspected));
      },
      confirm: (plan, alive) => {
        Object.assign(found, { plan: planShown(plan), alive });
        report([planText(plan, config.nodeName), ...aliveLines(alive)].join('\n'));
        return confirm('Create a cluster from this log?');
      },
      progress: withProgress,
    }).catch((error: unknown) => {
      const { to } = knownBackup(linuxFiles, config);
      if (errorCode(error) !== 'NothingToRecover' || to === undefined) throw error;
      const fix = `to restore the latest backup in ${to}: kontiki backup restore latest`;
      throw new RecoveryError('NothingToRecover', `${errorMessage(error)}; ${fix}`, {}, error);
    });
  });
}

/**
 * Shows the messages, prompts and outcome of `work`. With `-o json` it prints one document from `found`, which also says why
 * nothing was changed.
 */
async function showOutcome(
  options: { config?: string; output?: string; yes?: boolean },
  work: (
    found: Record<string, unknown>,
    report: (text: string) => void,
    confirm: (question: string) => Promise<boolean>,
  ) => Promise<SingleMember | undefined>,
): Promise<void> {
  if (!wantsJson(options)) {
    const outcome = await work({}, say, (question) => confirmed(options.yes, question));
    return say(outcome ? lonePeerText(outcome, options.config) : 'Nothing was changed.');
  }
  const found: Record<string, unknown> = {};
  try {
    const confirm = (question: string) => confirmed(options.yes, question, false);
    const outcome = await work(found, () => undefined, confirm);
    print({ done: true, ...found, outcome });
  } catch (error) {
    print({ done: false, ...found, problem: errorCode(error) ?? 'Unknown', message: errorMessage(error) });
    process.exitCode = 1;
  }
}
