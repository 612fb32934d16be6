/** `kontiki volume`: volumes of the StorageClass `local`, on the nodes' own disks. */

import type { Command } from 'commander';
import { leftMeaning } from '../../doctor/left-volumes.ts';
import { poll } from '../../lib/async/poll.ts';
import { isStandardOutput } from '../../lib/files/output.ts';
import { systemClock } from '../../lib/time/clock.ts';
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import { nodes, persistentVolumes } from '../../machinery/resources/resources.ts';
import { ifFound } from '../../machinery/values/status.ts';
import { readableBytes } from '../../machinery/values/words.ts';
import { backedUp, backupProgress } from '../../machinery/volumes/backups.ts';
import { listedReplicas } from '../../machinery/volumes/listed-replicas.ts';
import { localVolumeOf, usedSize } from '../../machinery/volumes/local.ts';
import { lossOf } from '../../machinery/volumes/lost.ts';
import { moveOf, moveTarget, noMove, replicaMoveOf } from '../../machinery/volumes/moving.ts';
import { awaitsRestore, choiceFix } from '../../machinery/volumes/restoring.ts';
import { isSnapshot } from '../../machinery/volumes/snapshots.ts';
import { type Api, withAccess, withApi, withNamespace } from '../client/api-access.ts';
import { backUpOwnClaim, forAdministrators } from '../client/cluster-rights.ts';
import { withRecoveryKey } from '../recovery/recovery-key.ts';
import { commandFailed } from '../terminal/errors.ts';
import { print, say, textTable, wantsJson, withOutput } from '../terminal/output.ts';
import { stderr, stdout } from '../terminal/streams.ts';
import { otherRestores } from '../tree/restores.ts';
import { addBackupFileCommands } from './backup-files/commands.ts';
import { listedVolumeCodec } from './codecs.ts';
import { addEvacuateCommand } from './evacuate.ts';
import { type ListedVolume, leftBehind, leftVolumes, restorePending } from './left-volumes.ts';
import { misfitWarning } from './move-check.ts';
import { addReplicaCommands } from './replica-commands.ts';
import {
  found,
  isInNamespace,
  moveFailure,
  moveStepTexts,
  type VolumeOptions as Options,
  pollIntervalMs,
  volumeOf,
  waitText,
} from './volume-access.ts';
import { replicasCell } from './volume-replicas-text.ts';
import { importFile, restore } from './volume-restore.ts';
import { downloadVolume } from './volume-transfer.ts';
import { listDeleted, purge } from './volume-trash.ts';

export function addVolumeCommands(program: Command): void {
  const volume = program
    .command('volume')
    .topic('Workloads and storage', 4)
    .description('manage local and replicated volumes and their backups');
  const command = (usage: string, description: string, group = volume) =>
    withAccess(withNamespace(group.command(usage).description(description), 'PVC'));
  const listing = (description: string, group: Command) =>
    withOutput(withAccess(group.command('list').description(description))).option(
      '-n, --namespace <namespace>',
      'only this namespace',
    );
  listing('list volumes with their nodes and usage', volume)
    .option('--deleted', 'show the trash: the volumes of deleted PVCs that can still be restored')
    .runs('anywhere')
    .examples('kontiki volume list', 'kontiki volume list --deleted')
    .action((options: Options & { deleted?: true }) => (options.deleted ? listDeleted(options) : list(options)));
  command('purge [name]', 'permanently erase a deleted or left-behind volume')
    .option('--all', 'empty the trash of all nodes and namespaces')
    .option('--yes', 'do not ask')
    .addHelpText('after', purgeHelp)
    .runs('anywhere')
    .examples('kontiki volume purge data -n shop')
    .action(purge);
  command('move <pvc>', 'move the volume of a PVC, and its pods, to another node')
    .requiredOption('--to <node>', 'destination node; to cancel a move, pass the current node')
    .option('--force', 'do not check whether its pods fit on that node')
    .addHelpText('after', moveHelp)
    .runs('anywhere')
    .examples('kontiki volume move data --to node-2')
    .action(move);
  addReplicaCommands(command);
  addEvacuateCommand(volume);
  const backups = volume.command('backup').description('back up and restore the data of one PVC');
  const saving = 'back up the data of a PVC to a file. Pods keep running; - is standard output';
  command('create <pvc> <file>', saving, backups)
    .addHelpText('after', backupHelp)
    .runs('anywhere')
    .examples('kontiki volume backup create data data.backup -n shop')
    .action(backup);
  listing('list scheduled volume backups', backups).runs('anywhere').examples('kontiki volume backup list').action(listBackups);
  const ofOption = ['--of <pvc>', 'PVC whose scheduled backup to use; default: the same name'] as const;
  const inClass = [
    '--class <name>',
    'StorageClass of the new PVC, such as mirrored; default: that of the backed-up PVC, else local',
  ] as const;
  const restoring = `restore a volume backup into a new PVC. ${otherRestores('volume backup restore')}`;
  withRecoveryKey(command('restore <pvc> <file>', restoring, backups))
    .option(...ofOption)
    .addHelpText('after', scheduledHelp)
    .option('--to <node>', 'node for the volume; default: where its pods fit, preferably this node')
    .option(...inClass)
    .option('--block', 'the backup is of a raw block volume (volumeMode: Block)')
    .runs('anywhere')
    .examples(
      'kontiki volume backup restore data data.backup -n shop',
      'kontiki volume backup restore data-copy latest --of data',
    )
    .action(restore);
  addBackupFileCommands((usage, description) => command(usage, description, backups));
  const importing = `import a volume file into a PVC. Use it after the volume's node or its PVC was lost. ${otherRestores('volume import')}`;
  withRecoveryKey(command('import <pvc> <file>', importing))
    .option('--to <node>', 'node for the volume; default: where its pods fit, preferably its previous node')
    .option(...inClass)
    .option('--block', 'the file is a raw block volume (volumeMode: Block)')
    .option(...ofOption)
    .addHelpText('after', importHelp + scheduledHelp)
    .runs('anywhere')
    .examples('kontiki volume import data /mnt/old-disk/volume-file --to node-2')
    .action(importFile);
}

const purgeHelp = `
NAME is a deleted PVC, or a VOLUME from "kontiki volume list --deleted". A volume that "kontiki volume list" shows as LeftBehind is erased only by its VOLUME name.`;

const scheduledHelp = `
FILE may also be a scheduled backup: "latest", or a name from "kontiki volume backup list", optionally preceded by its directory or s3://BUCKET/PREFIX.
A PVC is backed up on a schedule if backup.to is set, and it has the annotation kontiki.io/backup: "true" or backup.allVolumes is set.`;

const importHelp = `
FILE may also be a backup. If the PVC has lost its volume, it gets this one and its pods start again. If the PVC does not exist, it is created.
Volume files are in agent/volumes under the data directory, replicas in agent/volume-copies; kontiki volume list shows those without a PVC as LeftBehind. The file itself is not changed.`;

const moveHelp = `
The volume is copied while pods use it. Then the pods are stopped, the last changes are copied, and the pods start on the other node. The
source is kept until checksums show that the copy is identical. If you interrupt this command, the move continues.`;

const backupHelp = `
The file is a zstd-compressed ext4 image. To browse it: kontiki volume backup list-files FILE
If the cluster has a recovery key, the file is encrypted. To decrypt it: age -d -i KEYFILE FILE
For an incremental backup to the backup target instead: kontiki backup create --pvc PVC`;

const lost = 'Lost';
const columns = ['PVC', 'NODE', 'SIZE', 'USED', 'STATUS', 'VOLUME', 'SAVED'];

async function listBackups(options: Options): Promise<void> {
  await (await import('./volume-backups.ts')).listBackups(options);
}

function phaseOf(volume: PersistentVolume, hasNode: (name: string) => boolean): string {
  if (awaitsRestore(volume)) return restorePending;
  return lossOf(volume, hasNode) ? lost : (volume.status?.phase ?? 'Pending');
}

async function list(options: Options): Promise<void> {
  const isJson = wantsJson(options);
  const rows = await withApi(options, async (api) => {
    const instead = 'for the volumes of your namespace: kubectl get pvc, or kontiki why pvc/NAME';
    const { items } = await api.client.list(persistentVolumes).catch(forAdministrators(instead));
    const left = await leftVolumes(api);
    const { items: hosts } = await api.client.list(nodes);
    const hasNode = (name: string) => hosts.some(({ metadata }) => metadata.name === name);
    const known = items.flatMap((volume): ListedVolume[] | ListedVolume => {
      const node = localVolumeOf(volume)?.node;
      if (node === undefined) return [];
      const { claimRef, capacity } = volume.spec ?? {};
      const to = moveOf(volume)?.to ?? replicaMoveOf(volume)?.to;
      const replicas = listedReplicas(volume);
      const { [backedUp]: savedAt, [backupProgress]: saving } = volume.metadata.annotations ?? {};
      return {
        claim: claimRef ? `${claimRef.namespace}/${claimRef.name}${isSnapshot(volume) ? ' (snapshot)' : ''}` : null,
        volume: volume.metadata.name,
        node,
        ...(to ? { movingTo: to } : {}),
        size: capacity?.storage ?? '0',
        used: volume.metadata.annotations?.[usedSize] ?? null,
        phase: phaseOf(volume, hasNode),
        ...(savedAt ? { savedAt } : {}),
        ...(saving ? { saving } : {}),
        ...(replicas ? { copies: replicas } : {}),
      };
    });
    return [...known, ...left].filter(isInNamespace(options));
  });
  if (isJson) return print(listedVolumeCodec.encode(rows));
  const isMirrored = rows.some(({ copies: replicas }) => replicas);
  const nowMs = Date.now();
  // A full restore gives a PV a new file, and its former one has the PV's name.
  const inUse = new Set(rows.filter(({ phase }) => phase !== leftBehind).map(({ volume }) => volume));
  const cells = rows.map(({ claim, node, movingTo, size, used, phase, volume, savedAt, saving, copies: replicas }) => {
    const location = movingTo && movingTo !== node ? `${node} → ${movingTo}` : node;
    const others = isMirrored ? [replicas ? replicasCell(replicas, nowMs) : '-'] : [];
    const name = phase === leftBehind && inUse.has(volume) ? `${volume} (former file)` : volume;
    return [claim ?? '-', location, size, used ?? '-', phase, name, saving ? `saving: ${saving}` : (savedAt ?? '-'), ...others];
  });
  const sorted = cells.sort((a, b) => (a.join(' ') < b.join(' ') ? -1 : 1));
  stdout.write(textTable([[...columns, ...(isMirrored ? ['REPLICAS'] : [])], ...sorted]));
  if (rows.some(({ phase }) => phase === restorePending))
    say(`\n${restorePending}: a file may be newer than the backup, so keep it; ${choiceFix('PVC')}`);
  if (rows.some(({ phase }) => phase === lost))
    say(`\n${lost}: its node or its file is gone; for the fix, run kontiki why pvc/NAME`);
  if (rows.some(({ phase }) => phase === leftBehind))
    say(`\n${leftBehind}: ${leftMeaning}; for details, run kontiki doctor on its node; to erase it: kontiki volume purge VOLUME`);
}

async function move(claim: string, { to, force, ...options }: Options & { to: string; force?: true }): Promise<void> {
  await withApi(options, async (api) => {
    const volume = await volumeOf(api, claim);
    const { name } = volume.metadata;
    const from = localVolumeOf(volume)?.node;
    const annotate = (annotations: object) => api.client.patch(persistentVolumes, name, 'merge', { metadata: { annotations } });
    if (from === to) {
      if (moveOf(volume) ?? replicaMoveOf(volume)) await annotate(noMove);
      return say(`the volume of ${claim} stays on ${to}`);
    }
    await found(api.client.get(nodes, to), `node ${to} not found: kubectl get nodes lists them`);
    await refuseLost(api, volume, claim);
    const warning = force ? undefined : await misfitWarning(api, claim, to);
    if (warning) say(warning, stderr);
    await annotate({ ...noMove, [moveTarget]: to });
    await awaitMigration(api, name, { claim, to });
  });
}

/** The move of a lost volume could only wait. */
async function refuseLost(api: Api, volume: PersistentVolume, claim: string): Promise<void> {
  const node = localVolumeOf(volume)?.node ?? '';
  if (await ifFound(api.client.get(nodes, node))) return;
  const loss = lossOf(volume, (name) => name !== node);
  if (loss) throw commandFailed(`the volume of ${claim} ${loss}: for the fix, run kontiki why pvc/${claim} -n ${api.namespace}`);
}

/** Prints each step until the migration completes or is abandoned. */
async function awaitMigration(api: Api, name: string, { claim, to }: { claim: string; to: string }) {
  let lastReported = '';

  await poll({ clock: systemClock, intervalMs: pollIntervalMs }, async () => {
    const volume = await api.client.get(persistentVolumes, name);
    const replicasMove = replicaMoveOf(volume);
    if (localVolumeOf(volume)?.node === to && !replicasMove) return true;

    const step = replicasMove ? (replicasMove.isSwitching ? 'copied' : 'copying') : moveOf(volume)?.step;
    if (!step) throw moveFailure(volume);
    await refuseLost(api, volume, claim);

    const text = (step === 'copied' && (await waitText(api, claim))) || `${moveStepTexts[step]} …`;
    if (text !== lastReported) say(text);
    lastReported = text;
    return false;
  });
  say(`the volume of ${claim} is on ${to}`);
}

async function backup(claim: string, target: string, options: Options): Promise<void> {
  const size = await withApi(options, async (api) => downloadVolume(api, await volumeOf(api, claim, backUpOwnClaim), target));
  const message = `saved the volume of ${claim} to ${target} (${readableBytes(size)})`;
  say(message, isStandardOutput(target) ? stderr : stdout);
}
