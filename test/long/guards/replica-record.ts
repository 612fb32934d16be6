/** Guards of the record of a replicated volume, and of its controller. */
import { type GuardedFile, guarded } from './mutation.ts';

export const replicaRecordGuards: GuardedFile[] = [
  guarded(
    'machinery/volumes/replica-record.ts',
    ['unit/machinery/volumes/replica-record', 'unit/storage/replication/writer'],
    [
      ['the writer of an earlier term changes the record', '|| record.term !== change.term', ''],
      ['a writer changes the record after its term', '(record.writer === undefined || record.term', '(record.term'],
      ['an out-of-sync replica begins a term', 'current.includes(node) && (writer ?? node)', '(writer ?? node)'],
      ['a second writer begins a term', '&& (writer ?? node) === node', ''],
      ['a term begins before the disks are compared', '|| isOnHold(record)) return undefined;', ') return undefined;'],
      ['a restored record repeats a term', 'Math.max(record.term, after)', 'record.term'],
      ['replicas stay in sync after an unclean end', 'if (record.equal) return', 'return'],
      ['a conflict ends without a user', '|| record.conflict ||', '||'],
      ['a replica counts as complete during its resync', '{ ...found, mixed: true }', 'found'],
      ['a dropped replica joins', '!found || (change.since', '(change.since'],
      ['a delayed join admits a new, empty replica', 'change.since !== found.since', 'false'],
      ['the last in-sync replica is dropped', '|| left.length === 0', ''],
      ['the replica of the writer is dropped', 'change.node === record.writer ||', ''],
      ['an out-of-sync replica becomes the primary', '|| !current.includes(change.node)', ''],
      ['an incomplete replica is accepted', '|| found.mixed', ''],
      [
        'any replica can be chosen',
        'if (!current.includes(change.node) && !record.conflict?.[change.node]) return undefined;',
        '',
      ],
      ['a restored record is trusted', ', unverified: holders', ''],
    ],
  ),
  guarded(
    'controllers/volume-replicas/plan.ts',
    ['unit/controllers/volume-replicas/plan'],
    [
      [
        'a term ends while its writer may run',
        'nodes.hasStopped(writer)',
        '(nodes.hasStopped(writer) || nodes.awayMs(writer) > 0)',
      ],
      ['replicas count as equal after a failover', 'equal: false', 'equal: true'],
      ['the replica of a removed node is dropped unreplaced', 'isReplaced &&', ''],
      ['a volume on hold loses the replica of a removed node', '&& !isOnHold(record)', ''],
      ['the replicas of a volume on hold change', "if (isOnHold(record)) return { step: 'hold' };", ''],
      ['a replica is dropped before enough others are in sync', '.length < wanted) return false;', '.length < 1) return false;'],
    ],
  ),
  guarded(
    'controllers/volume-replicas/move-plan.ts',
    ['unit/controllers/volume-replicas/move-plan'],
    [
      ['pods move before the new replica is in sync', "if (behind[to]) return { step: 'moving' };", ''],
      ['a move leaves too few replicas', '&& replicaNodesOf(record).length > wanted', ''],
    ],
  ),
  guarded(
    'controllers/volume-replicas/index.ts',
    ['unit/controllers/volume-replicas/mirrored-volumes'],
    [['a volume fails over from a pod that is not fenced', '&& !runsUnfenced(name)', '']],
  ),
];
