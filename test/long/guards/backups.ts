/** Guards of backups: what they contain, what is pruned, and what a restore reports. */
import { type GuardedFile, guarded } from './mutation.ts';

export const backupGuards: GuardedFile[] = [
  guarded(
    'cli/volumes/backup-files/copy.ts',
    ['system/volumes/backup-files'],
    [['a copy from a backup replaces a file that has appeared meanwhile', "'--no-clobber',", '']],
  ),
  guarded(
    'backup/repository.ts',
    ['unit/backup/repository'],
    [['an empty mount point becomes a repository', 'isExpected && !(await hasBackups(target))', 'false']],
  ),
  guarded(
    'backup/targets/watched.ts',
    ['unit/backup/repository'],
    [['a backup continues on a swapped disk', 'this.#id = id;', '']],
  ),
  guarded(
    'backup/targets/s3-listing.ts',
    ['unit/backup/targets/s3-responses'],
    [['an incomplete listing passes for a whole one', "throw broken('is incomplete')", 'return']],
  ),
  guarded(
    'backup/targets/s3-client.ts',
    ['unit/backup/targets/s3-responses'],
    [
      ['a listing that is cut off passes for a whole one', 'isWhole(text)', 'true'],
      ["a proxy's 404 passes for a missing file", 'isListed && !query', 'false'],
    ],
  ),
  guarded(
    'backup/volumes/garbage.ts',
    ['unit/backup/volumes/garbage'],
    [
      ['a listed pack is removed although a backup needs it', 'kept.files.has(path) ||', ''],
      ['a garbage list removes files that were no blobs at the start', '|| !this.blobs.has(path)', ''],
    ],
  ),
  guarded(
    'backup/volumes/audit.ts',
    ['unit/backup/volumes/series'],
    [
      ['an unreadable manifest counts as needing nothing', 'if (!manifest) { this.unreadable.add(path);', 'if (!manifest) {'],
      ['an unreadable index page counts as needing nothing', '`)) this.unreadable.add(path);', '`));'],
      ['a corrupt pack counts as intact', 'found?.sha256 === name', 'true'],
    ],
  ),
  guarded(
    'backup/volumes/catalog.ts',
    ['unit/backup/volumes/series'],
    [['the backups of another volume expire', 'name.ids.includes(backup.series)', 'true']],
  ),
  guarded(
    'backup/volumes/checkpoints.ts',
    ['unit/backup/volumes/failing-target'],
    [['a corrupt checkpoint is trusted', '&& sha256(content) === readCheckpointName(path).digest', '']],
  ),
  guarded(
    'backup/volumes/prune.ts',
    ['unit/backup/volumes/failing-target', 'unit/backup/volumes/series'],
    [
      ['a backup with an unreadable manifest loses its packs', 'if (needed.isComplete)', 'if (true)'],
      ['a missing manifest loses the packs that it shares', 'neighborsOfMissing(listed, expected, backups)', '[]'],
      ['an unreadable manifest loses the packs that it shares', '...neighborsOfMissing(readable, keptUnreadable, backups)', ''],
      ['a pending manifest protects nothing', 'unexpired([...listed, name]).includes(name)', 'false'],
      ['the backup of a recovery point expires', '...inPoints,', ''],
      ['the last intact backup expires', 'intact[0]?.name,', ''],
      ['the last common moment of a pod expires', 'await this.#latestWithGroup(intact)', ''],
    ],
  ),
  guarded(
    'backup/volumes/series.ts',
    ['unit/backup/volumes/failing-target', 'unit/backup/volumes/series'],
    [
      ['a backup resumes from a damaged pack', 'await audit.checkPack(dir, each.pack)', 'true'],
      ['an existing pack becomes garbage when it is written again', '!blobs.has(path)', 'true'],
      ['a new backup reuses a damaged pack', 'this.#audit.files.get(path) === true', 'true'],
    ],
  ),
  guarded(
    'backup/volumes/series.ts',
    ['unit/backup/volumes/requests'],
    [
      ['a lost pack of an older backup goes unnoticed', 'auditedBlobs === listingDigest(blobs)', 'auditedBlobs !== undefined'],
      ['a backup vouches for damaged ones', '!this.#isAllIntact() || ', ''],
      ['a verification reads only the latest backup', 'verifies || this.#knownDamaged', 'this.#knownDamaged'],
    ],
  ),
  guarded(
    'backup/retention.ts',
    ['unit/backup/retention'],
    [
      ['the latest backups expire', '...regular.slice(-Math.max(1, keep)),', ''],
      ['extra points displace regular ones', '({ extra }) => !extra', '() => true'],
      ['monthly backups expire', '...lastOfEach(monthOf, keepMonthly),', ''],
    ],
  ),
  guarded(
    'backup/points/prune-plan.ts',
    ['unit/backup/points/points', 'unit/backup/points/prune-plan'],
    [
      ['the last complete point expires', '[...newest, ...replacements,', '[...replacements,'],
      ['a point expires although its replacement is corrupt', '...replacements, ...expiring', '...expiring'],
      ['the last complete point expires while its files are absent', 'old.slice(1)', 'old'],
      ['a point that was read in part replaces the last complete one', 'isUnfinished || !replaced', '!replaced'],
      ['the assertion accepts an unread replacement', 'checked.some(holds)', 'remaining.some(holds)'],
    ],
  ),
  guarded(
    'backup/points/maintain.ts',
    ['unit/backup/points/points'],
    [
      ['a point with a corrupt pack replaces the last complete one', '[...point.faults, fault]', 'point.faults'],
      ['a vanished point displaces another', 'oldAmong(present)', 'oldAmong(listed)'],
    ],
  ),
  guarded(
    'backup/order.ts',
    ['unit/backup/order'],
    [['a misdated backup counts as the newest', 'superseded.get(other)!.has(backup.savedAt)', 'false']],
  ),
  guarded(
    'backup/hold.ts',
    ['unit/backup/hold'],
    [
      ['a conflict marker stops no pruning', 'foreign ?? marked ??', 'foreign ??'],
      ['a backup from the future stops no pruning', '[...states, ...found.all]', '[]'],
      ['a full target forgets a foreign backup', '[found.earlier.file]', '[]'],
    ],
  ),
  guarded(
    'storage/capture/backup-holds.ts',
    ['unit/backup/hold'],
    [
      ["a copy's volume backup counts as the cluster's own", 'attempt === memory.attempt', 'true'],
      ["an earlier release's foreign backup counts as the cluster's own", 'follows === memory.savedAt', 'true'],
    ],
  ),
  guarded(
    'cluster/backup/foreign-states.ts',
    ['unit/backup/hold'],
    [
      ["a copy's state counts as the cluster's own", 'later.includes(name)', 'true'],
      ['a copy overwrites a state unnoticed', 'sha256 === (last.sha256 ?? sha256)', 'true'],
    ],
  ),
  guarded(
    'storage/capture/tasks.ts',
    ['unit/backup/hold'],
    [['a volume is pruned while the clocks differ', '&& !task.guard?.clocksDiffer', '']],
  ),
  guarded(
    'api/access/certificates/registry.ts',
    ['unit/api/access/certificates/registry'],
    [['a clock that is ahead deletes a revocation', 'record.revokedMs === undefined && isRecordExpired', 'isRecordExpired']],
  ),
  guarded(
    'backup/points/replacement.ts',
    ['unit/backup/image-archive'],
    [['a point with a corrupt image replaces the last complete one', "verdict === 'Damaged'", 'false']],
  ),
  guarded(
    'backup/points/check.ts',
    ['simulator/backups/simulation'],
    [
      ['a point with damaged volume data is complete', "if (damaged.has(path)) return 'Damaged';", ''],
      ['a point without its state is complete', "add(point.name, { part: 'state' });", ''],
    ],
  ),
  guarded(
    'backup/points/protection.ts',
    ['unit/backup/points/points'],
    [['a lost record makes its backups deletable', 'backupsAround(listed, savedAt)', '[]']],
  ),
  guarded(
    'backup/points/record.ts',
    ['unit/backup/points/points'],
    [
      ['a record names a backup that is being pruned', 'isDeepStrictEqual(volumes, point.volumes)', 'true'],
      ['a record names a backup that a copy has made', 'description.isShared ?', 'false ?'],
    ],
  ),
  guarded(
    'cluster/backup/node.ts',
    ['unit/cluster/backup/backups'],
    [['a node that has lost the backup lease prunes', 'await confirm();\n    return destroy(', 'return destroy(']],
  ),
  guarded(
    'backup/image-archive.ts',
    ['unit/backup/image-archive'],
    [
      ['an image is removed although a backup needs it', 'unneeded.delete(path);', ';'],
      [
        'an unreadable index counts as empty',
        'of await readIndex(target, index.path))',
        'of await readIndex(target, index.path).catch(() => []))',
      ],
    ],
  ),
  guarded(
    'storage/capture/ext4.ts',
    ['unit/storage/capture/ext4'],
    [
      ['a corrupt bitmap is trusted', '=== recorded ? runs : []', '=== recorded ? runs : runs'],
      ['an uninitialized bitmap is trusted', 'if (descriptor.readUInt16LE(0x12) & uninitializedBitmap) return [];', ''],
      ['the bitmaps of a file system with errors are trusted', 'superblock.readUInt16LE(0x3a) === cleanState &&', ''],
      ['a journal that needs recovery is ignored', '(incompatible & ~knownIncompatible) === 0 &&', ''],
      ['clusters are taken for blocks', '(superblock.readUInt32LE(0x64) & bigallocFeature) === 0 &&', ''],
      ['other content is taken for ext4', 'superblock.readUInt16LE(0x38) === superblockMagic &&', ''],
    ],
  ),
  guarded(
    'backup/choice/moments.ts',
    ['unit/restore-engine/plan'],
    [
      ['a pod gets volumes of different moments', 'if (!allowsMixed) alignMoments(pods, inspections);', ''],
      ['a damaged backup is chosen', '&& !inspections.get(path)?.unusable', ''],
      ['a forgotten volume comes back empty', "excluded === 'OptedOut'", 'excluded !== undefined'],
      ['an excluded volume takes its pod back in time', '...decidingIn(pod),', '...pod,'],
    ],
  ),
  guarded(
    'restore-engine/full/existing-files.ts',
    ['unit/restore-engine/existing-files'],
    [
      ['a file and a backup are mixed in one pod', '([, each]) => each !== content', '() => false'],
      ['a backup replaces a file unasked', 'files.length === 0', 'true'],
    ],
  ),
  guarded(
    'restore-engine/volume/backup-choice.ts',
    ['unit/restore-engine/backup-choice'],
    [
      ['latest is the backup of an empty replacement', 'about?.isRestored === true &&', ''],
      ['latest mixes the moments of a pod', 'if (mismatch) {', 'if (false) {'],
    ],
  ),
  guarded(
    'restore-engine/full/data.ts',
    ['unit/restore-engine/data'],
    [
      ['a restore succeeds with a PVC that had no backup', "state !== 'no-backup'", 'true'],
      ['a restore succeeds although it leaves out newer data', '({ isIntended }) => isIntended', '() => true'],
      ['a restore succeeds with a failed volume', '!hasFailures({ images, volumes }) &&', ''],
    ],
  ),
];
