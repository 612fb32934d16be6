/** The output of backup and recovery. Pure. */

import type {
  EncryptedSnapshot,
  Inspected,
  RecoveryPlan,
  SingleMember,
  UncertainEntry,
  VerifiedSnapshot,
} from '../../cluster/backup/cli.ts';
import { textTable } from '../terminal/output.ts';

/** Longer lists are cut, but their length is always shown. */
const entriesShown = 20;

const sortedList = (names: readonly string[]) => names.toSorted().join(', ');

export function snapshotText({ file, bytes, sha256, header, records, objects }: VerifiedSnapshot, what: string): string {
  const kinds = Object.entries(objects);
  const total = kinds.reduce((sum, [, count]) => sum + count, 0);
  const width = Math.max(0, ...kinds.map(([kind]) => kind.length));
  return [
    `${file}: ${what}, checksum verified`,
    `  size      ${bytes} bytes, sha256 ${sha256}, before any encryption`,
    `  cluster   ${header.clusterId}`,
    `  saved     ${header.savedAt} by ${header.nodeName}`,
    `  state     revision ${header.revision}, entry ${header.index} of term ${header.term}`,
    `  members   ${sortedList(header.members.map(({ nodeName }) => nodeName))}`,
    `  records   ${records}, including ${total} Kubernetes objects`,
    ...kinds.map(([kind, count]) => `    ${kind.padEnd(width)}  ${count}`),
  ].join('\n');
}

export const encryptedText = ({ file, bytes, sha256 }: EncryptedSnapshot, what: string): string =>
  [
    `${file}: ${what}, checksum verified`,
    `  size      ${bytes} bytes, sha256 ${sha256}`,
    '  encrypted: reading it requires the recovery key; kontiki backup verify shows its contents',
  ].join('\n');

export function inspectionText(inspected: readonly Inspected[]): string {
  const heads = ['DIRECTORY', 'NODE', 'LAST ENTRY', 'COMMITTED', 'APPLIED', 'REVISION', 'PEER'];
  const rows = inspected.map(({ folder, nodeName, peer, found }) => {
    const name = [folder, nodeName ?? '-'];
    if (!found) return [...name, '-', '-', '-', '-', peer ?? '-'];
    const { last, committed } = found.log;
    const numbers = [committed, found.applied.index, found.revision].map(String);
    return [...name, `${last.index} of term ${last.term}`, ...numbers, peer ?? '-'];
  });
  const problems = inspected.filter(({ problem }) => problem !== undefined).map((one) => `${one.folder}: ${one.problem}`);
  return [
    textTable([heads, ...rows]).trimEnd(),
    ...(problems.length > 0 ? ['', 'Unusable:', ...problems.map((line) => `  ${line}`)] : []),
  ].join('\n');
}

export function planText(plan: RecoveryPlan, nodeName: string): string {
  const { best, committed, uncertain, voters, present, complete } = plan;
  const { last } = best.found.log;
  const lines = [
    '',
    `${best.nodeName} has the most recent Raft log, in ${best.folder}: it ends at entry ${last.index} of term ${last.term}.`,
    ...stateLines(plan),
    `Logs of ${present.length} of the ${voters.length} voters are available.`,
    '',
    'What may be lost or added:',
  ];
  if (complete) {
    lines.push(
      '  - They form a quorum: if these directories are unchanged since their nodes stopped, no acknowledged write is missing.',
    );
    lines.push('    If these nodes can run, start their daemons instead: then no recovery is needed.');
  } else {
    lines.push(`  - Writes that the lost voters acknowledged after entry ${last.index}, if any, are lost.`);
  }
  if (uncertain.length === 0) {
    lines.push(`  - Entries 1 to ${last.index} are known to be committed.`);
  } else {
    const [first] = uncertain as [UncertainEntry];
    lines.push(
      `  - Entries up to ${committed} are known to be committed. ${first.index === last.index ? `Entry ${last.index}` : `Entries ${first.index} to ${last.index}`} will count as committed too,`,
      '    although clients may never have received a response for them:',
      ...uncertain.slice(0, entriesShown).map((entry) => `      ${entryText(entry)}`),
    );
    if (uncertain.length > entriesShown) lines.push(`      … and ${uncertain.length - entriesShown} more`);
  }
  lines.push(
    '',
    `${nodeName} will be the only member. All other nodes are removed: reset them, then join them again.`,
    'Make sure that they are powered off: a quorum of them would continue as a second cluster with the same pods (split brain).',
  );
  return lines.join('\n');
}

/** Empty when the best log's own state is sound. */
function stateLines({ best, state }: RecoveryPlan): string[] {
  const { damage } = state.found;
  if (damage !== undefined) {
    return [
      `WARNING: the state in this directory is corrupt (${damage}), and no other directory has an intact state that matches this log:`,
      '  some objects may be wrong. Pass more directories with --from, or restore a backup instead.',
    ];
  }
  if (state.folder === best.folder) return [];
  return [
    `The state in this directory is corrupt. The state of ${state.nodeName} in ${state.folder} is used instead, with the newer entries of this log.`,
  ];
}

/** Warns when nodes declared lost are still reachable. */
export function aliveLines(alive: readonly { nodeName: string; address: string }[]): string[] {
  if (alive.length === 0) return [];
  return [
    '',
    'WARNING: these nodes are still reachable:',
    ...alive.map(({ nodeName, address }) => `  ${nodeName} at ${address}`),
  ];
}

function entryText({ index, term, kind, keys }: UncertainEntry): string {
  const what = {
    empty: 'no-op entry at the start of a term',
    membership: 'membership change',
    normal: `write of ${keys.join(', ')}`,
  };
  return `${index} of term ${term}: ${what[kind]}`;
}

export function lonePeerText(outcome: SingleMember, config: string | undefined): string {
  const { peer, clusterId, formerClusterId, revision, fenced, nodes, unverifiedVolumes, replaced } = outcome;
  const option = config === undefined ? '' : ` --config ${config}`;
  return [
    '',
    `Done. This node is the only member (peer ${peer}) of cluster ${clusterId}.`,
    `  former cluster   ${formerClusterId}`,
    `  revision         ${revision}`,
    `  fenced           ${sortedList(fenced.map(({ nodeName, id }) => `${nodeName} (${id})`)) || 'none'}`,
    `  nodes removed    ${sortedList(nodes) || 'none'}`,
    ...(replaced === undefined ? [] : [`  replaced files   ${replaced}`]),
    ...(unverifiedVolumes.length === 0
      ? []
      : [
          '',
          `Other nodes may have newer data for these replicated volumes: ${unverifiedVolumes.join(', ')}`,
          'Their pods wait until those nodes rejoin, or until you run: kontiki volume accept-loss PVC',
        ]),
    '',
    'Next:',
    `  kontiki up${option}                # or, for the service: systemctl start kontiki`,
    `  kontiki member add${option}        # prints the join command for each additional node, new or reset`,
    ...(outcome.backupsPaused
      ? [`  kontiki backup resume${option}     # backups are PAUSED; resume them if this cluster replaces the original`]
      : []),
  ].join('\n');
}
