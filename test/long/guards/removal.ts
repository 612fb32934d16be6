/** Guards of the removals in docs/contributing/data-removal.md. Those of backups and replicas have their own lists. */
import { type GuardedFile, guarded } from './mutation.ts';

export const removalGuards: GuardedFile[] = [
  guarded(
    'lib/removal.ts',
    ['unit/lib/removal'],
    [
      ['removeScratch deletes through a mount', 'refuseMounted(path); await rm(', 'await rm('],
      ['removeScratchSync deletes through a mount', 'refuseMounted(path); rmSync(', 'rmSync('],
      ['removalCommand deletes through a mount', 'refuseMounted(path); return [', 'return ['],
      ['data is removed without a log line', "logger.info({ code: 'DataRemoved', target, reason }, 'removing data');", ''],
    ],
  ),
  guarded(
    'lib/time/settled-clock.ts',
    ['unit/lib/time/settled-clock'],
    [
      ['a clock that has jumped ahead expires data', 'Math.min(this.#former.aheadMs, this.#present.aheadMs)', 'aheadMs'],
      ['the clock is trusted right after a boot', ': Number.NEGATIVE_INFINITY', ': nowMs + aheadMs'],
    ],
  ),
  guarded(
    'storage/local/disposal.ts',
    ['unit/storage/local/disposal'],
    [
      ['a retained volume is deleted', "spec?.persistentVolumeReclaimPolicy !== 'Delete' ||", ''],
      ['a file that another PV uses is deleted', '|| isShared', ''],
      ['a used file skips the trash', '&& file.isBlank', ''],
      ['a replica on hold is deleted', "if (isOnHold(record)) return 'keep';", ''],
      ['a complete replica is erased', '&& !file.isCompleteReplica', ''],
    ],
  ),
  guarded(
    'storage/local/volume-trash.ts',
    ['unit/storage/local/volume-trash'],
    [
      ['a volume overwrites another in the trash', 'if (await this.has(handle)) await this.#setAside(handle);', ''],
      ['an entry without a record expires', 'record.retentionMs : Number.POSITIVE_INFINITY', 'record.retentionMs : 0'],
      [
        'the wall clock expires entries',
        'expiresMs > this.#clock.nowMs()',
        'expiresMs > Math.max(this.#clock.nowMs(), this.#options.clock.wallMs())',
      ],
      ['a mistyped size empties the trash', 'bytes <= usable + allocated(unpinned(entries))', 'true'],
    ],
  ),
  guarded(
    'storage/local/local-volumes.ts',
    ['unit/storage/local/local-volumes'],
    [['a file that a PV uses is purged', 'if (user) throw', 'if (false) throw']],
  ),
  guarded(
    'storage/local/temporary-dirs.ts',
    ['unit/storage/local/local-volumes'],
    [['a symlink leads the removal out of /tmp', '|| !isTemporary(found)', '']],
  ),
  guarded(
    'storage/local/volume-moves.ts',
    ['unit/storage/local/volume-moves'],
    [
      ['a copy is deleted although the volume is lost', "response.toString() !== 'true'", 'false'],
      ['a copy is deleted for an older volume', 'await copies.orphanCopies(handle);', ';'],
      ['a corrupt copy becomes the volume', '!ours.equals(theirs)', 'false'],
    ],
  ),
  guarded(
    'storage/local/disk-copies.ts',
    ['unit/storage/local/volume-moves'],
    [
      ['an incoming volume overwrites a newer copy', 'await this.orphanCopies(handle);', ';'],
      ['an adopted copy overwrites a volume', '{ flush: true }); await this.#orphan(file);', '{ flush: true });'],
      ['an unknown lineage supersedes a copy', '!!own && !!lineage &&', '!own || !lineage ||'],
    ],
  ),
  guarded(
    'controllers/persistent-volume/volume-plan.ts',
    ['unit/controllers/persistent-volume/persistent-volumes'],
    [['a retained PV is deleted', "if (spec?.persistentVolumeReclaimPolicy !== 'Delete') return { step: 'none' };", '']],
  ),
  guarded(
    'controllers/persistent-volume/index.ts',
    ['unit/controllers/stale-deletions'],
    [['a PVC that the cache lacks counts as deleted', 'found?.metadata.uid === uid ? found : undefined', 'undefined']],
  ),
  guarded(
    'controllers/csi/provisioner/index.ts',
    ['unit/controllers/stale-deletions'],
    [
      [
        'a stale cache deletes a CSI volume',
        'if (current?.metadata.uid !== uid || !isReleased(current) || !sameJson(current.spec, volume.spec)) return;',
        '',
      ],
    ],
  ),
  guarded(
    'controllers/csi/snapshotter/index.ts',
    ['unit/controllers/stale-deletions'],
    [['a stale cache deletes a CSI snapshot', "|| current?.spec.deletionPolicy !== 'Delete'", '']],
  ),
  guarded(
    'controllers/volume-snapshot/built-in/index.ts',
    ['unit/controllers/volume-snapshot/built-in'],
    [
      [
        'a stale cache deletes a built-in snapshot',
        'const bindings: Binding[] = []; for (const content of items.filter(',
        'const bindings: Binding[] = []; for (const content of kinds.all(s.volumeSnapshotContents).filter(',
      ],
      ['a handle deletes the volume of a PVC', '&& holdsSnapshot(volume) && !volume', '&& !volume'],
    ],
  ),
  guarded(
    'controllers/volume-snapshot/built-in/plan.ts',
    ['unit/controllers/volume-snapshot/built-in'],
    [['a snapshot is deleted under another content', 'if (!bindings.every(', 'if (!bindings.some(']],
  ),
  guarded(
    'controllers/namespace/index.ts',
    ['unit/controllers/stale-deletions'],
    [['a stale cache empties a new namespace', '?.metadata.uid !== uid) return undefined;', '=== undefined) return undefined;']],
  ),
  guarded(
    'controllers/custom-resource-definition/index.ts',
    ['unit/controllers/stale-deletions'],
    [['a stale cache deletes the objects of a new CRD', 'present?.metadata.deletionTimestamp ?', 'present ?']],
  ),
  guarded(
    'controllers/garbage-collector/plan.ts',
    ['unit/controllers/stale-deletions'],
    [
      ['an unknown owner counts as deleted', "|| state === 'unknown'", ''],
      ['an object is deleted with the first of its owners', 'if (remaining.length > 0)', 'if (false)'],
    ],
  ),
  guarded(
    'controllers/statefulset/claims.ts',
    ['unit/controllers/statefulset/stateful-sets'],
    [
      ['scaling down deletes retained PVCs', "whenScaled === 'Delete' &&", ''],
      ['deleting a StatefulSet deletes retained PVCs', "whenDeleted === 'Delete' ?", 'true ?'],
    ],
  ),
  guarded(
    'cluster/gitops/pruning/plan.ts',
    [
      'unit/cluster/gitops/pruning/confirmation',
      'unit/cluster/gitops/pruning/incomplete-sources',
      'unit/cluster/gitops/pruning/ownership',
    ],
    [
      ['an unreadable source prunes', "if (!facts.isComplete) return { action: 'stay', why: 'incomplete' };", ''],
      ['an empty source prunes', "if (sources.some(isEmpty)) return 'empty';", ''],
      ['data is pruned without confirmation', "if (holdsData(live)) return 'data';", ''],
      ['a wanted object is pruned with its owner', 'if (needed) return', 'if (false) return'],
      ['an object that the source did not create is pruned', "ownership === 'fields' ||", ''],
    ],
  ),
  guarded(
    'cluster/gitops/helm/operations.ts',
    ['unit/cluster/gitops/helm/controller'],
    [
      ['the release of another owner is uninstalled', 'if (!latest || latest.owner !== uid) return;', 'if (!latest) return;'],
      ['a release that another HelmChart describes is uninstalled', "successor && latest.status !== 'uninstalling'", 'false'],
      ['an uninstall deletes shared data', 'if (shared.length > 0) await forgetObjects', 'if (false) await forgetObjects'],
    ],
  ),
  guarded(
    'cluster/membership/linux/reset.ts',
    ['unit/cluster/membership/linux/reset'],
    [
      ['a reset deletes volumes unasked', "volumes === 'delete' ? [] : volumeEntriesIn(ofAgent)", '[]'],
      ['a reset deletes the files of a user', '[...ofAgent.foreign, ...kept]', 'kept'],
    ],
  ),
  guarded(
    'agent/pods/teardown.ts',
    ['unit/agent/pods/teardown'],
    [
      ['a lost pod record deletes emptyDirs', '&& path !== paths.volumes', ''],
      ['a lost pod record deletes logs', '!holdsLogs &&', ''],
    ],
  ),
  guarded(
    'agent/layout/pod-logs.ts',
    ['unit/agent/layout/logs'],
    [["another pod's logs are deleted", 'podUidIn(each) === podUid', 'podUidIn(each) !== podUid']],
  ),
  guarded(
    'agent/layout/retained-logs.ts',
    ['unit/agent/layout/logs'],
    [['logs are deleted before they expire', 'const { pod } of due', 'const { pod } of all']],
  ),
  guarded(
    'compose-engine/planning/data-in-containers.ts',
    ['unit/compose-engine/volume-plan'],
    [
      ['a container with data outside its volumes is replaced', 'if (unkept.length > 0)', 'if (false)'],
      [
        'a container whose image is unreadable is replaced',
        'return unreadText(wanted, inspection.failure);',
        'return undefined;',
      ],
    ],
  ),
  guarded(
    'images/garbage.ts',
    ['unit/images/image-collector'],
    [
      ['a used image is collected', 'use.usedBy.length === 0 &&', ''],
      ['a pinned image is collected', '!use.pinned &&', ''],
    ],
  ),
  guarded(
    'images/image-collector.ts',
    ['unit/images/image-collector'],
    [
      [
        'an imported image that a workload names is collected',
        'if (!use.isImported || !(await isKept(use))) yield use',
        'yield use',
      ],
      ['an imported image is collected while the API is away', 'isApiUnreachable = true;\n      return true;', 'return false;'],
    ],
  ),
  guarded(
    'history/compactor.ts',
    ['unit/history/compactor'],
    [['an unchanged value expires with its change', ' && !pinned.has(id)', '']],
  ),
  guarded(
    'history/thinning.ts',
    ['unit/history/model'],
    [['an edit is thinned like a status update', ' && before.isStatus', '']],
  ),
  guarded(
    'history/retention.ts',
    ['unit/history/history'],
    [['history is removed before its time', 'next.toMs > sinceMs', 'checkpoints[begin]!.toMs > sinceMs']],
  ),
  guarded(
    'daemon/linux/audit-log.ts',
    ['unit/daemon/linux/audit-log'],
    [['a wrong clock expires audit logs', 'this.#settled.wallMs() - maxAgeDays', 'stampMs - maxAgeDays']],
  ),
];
