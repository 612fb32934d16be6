/** Decides whether a node without data may bootstrap a cluster: only if there is no sign that it belongs to an older one. */
import { type NodeConfig, pathsOf } from '../../../config/config.ts';
import { familyProblem } from '../../../config/ranges.ts';
import type { Identity } from '../../../data-dir/identity.ts';
import type { Files, Host } from '../../../host/host.ts';
import { NodeError } from '../../../lib/node-error.ts';
import { isBelow, type MembershipFile, mountPoints, mountTable } from '../membership-file.ts';
import { reachableMembers } from '../reachable.ts';

/** The options file of the Debian service, and the membership file of that daemon's data directory. */
const service = { options: '/etc/default/kontiki', noteFile: '/var/lib/kontiki.member.json' };

/**
 * Call before any write to the data directory. Throws NodeError 'DataMissing' when it, or the agent's, is not the one that the
 * node had.
 */
export function requireDataDisk(
  files: Files,
  { dataDir, noteFile }: Pick<NodeConfig, 'dataDir' | 'noteFile'>,
  note: MembershipFile | undefined,
  identity: Identity | undefined,
  table = mountTable(files),
): void {
  if (!note?.identity) return;
  const isThere = (disk: string | undefined) => disk === undefined || mountPoints(table).includes(disk);
  const missing = (what: string, disk: string | undefined, dir: string) =>
    `the disk with the ${what} of ${note.nodeName} is missing: nothing is mounted at ${disk}, where ${dir} was. Mount it; if it is permanently lost, `;
  if (identity?.id !== note.identity.id && !isThere(note.disk)) {
    const fix =
      'run: kontiki reset --yes, then run kontiki member add on a cluster member, and run the printed command on this host';
    throw new NodeError('DataMissing', missing('data', note.disk, dataDir) + fix);
  }
  const { agent } = pathsOf(dataDir);
  // If the directory is elsewhere by now, it was moved on purpose.
  if (!isThere(note.agentDisk) && isBelow(files.realPath(agent), note.agentDisk ?? '/')) {
    const fix = `remove ${noteFile}: the node then starts without them`;
    throw new NodeError('DataMissing', missing('images and volumes', note.agentDisk, agent) + fix);
  }
}

/** A cluster's CIDRs cannot be changed later. Throws NodeError 'InvalidConfig' if this node could not run pods with them. */
export function checkFamilies({ cluster, nodeIp }: Pick<NodeConfig, 'cluster' | 'nodeIp'>): void {
  const problem = familyProblem(cluster, nodeIp);
  if (problem) throw new NodeError('InvalidConfig', problem);
}

/**
 * 'return' when the node can rejoin its former cluster. Throws NodeError 'MayNotFound' with the evidence and the command to run.
 * Only members in the membership file are queried.
 */
export async function bootstrapOrRejoin(
  { files, network }: Pick<Host, 'files' | 'network'>,
  { dataDir, nodeName, noteFile }: Pick<NodeConfig, 'dataDir' | 'nodeName' | 'noteFile'>,
  note: MembershipFile | undefined,
  serviceOptions = noteFile === service.noteFile ? files.read(service.options) : undefined,
): Promise<'found' | 'return'> {
  if (note?.identity && note.members.every(({ id }) => id === note.identity?.id)) {
    // Only identity.json is lost, and the membership file has its key.
    const { raft, store } = pathsOf(dataDir);
    if (note.nodeName === nodeName && files.exists(raft) && files.exists(store)) return 'return';

    const fix = 'if you have a backup: kontiki backup restore FILE';
    throw refusal(
      `according to ${noteFile}, this host was ${note.nodeName}, the only node of its cluster, and its data is gone`,
      fix,
    );
  }
  const others = (note?.members ?? []).filter(({ id }) => id !== note?.identity?.id);
  if (note && others.length > 0) {
    if (note.identity && note.nodeName === nodeName) return 'return';
    const [alive] = await reachableMembers(network, others);
    const names = others.map((member) => member.nodeName).join(', ');
    if (note.identity) {
      const fix = `to rejoin, set nodeName: ${note.nodeName}; to join as a new node: ${joining(alive?.address)}`;
      throw refusal(
        `according to ${noteFile}, this host is node ${note.nodeName}, not ${nodeName}, in a cluster with ${names}`,
        fix,
      );
    }
    if (alive) {
      const was = `until kontiki reset, this host was node ${note.nodeName} in a cluster with ${names}, and ${alive.nodeName} is still reachable`;
      const listed = `if kontiki member list there still shows ${note.nodeName}, first run: kontiki member remove ${note.nodeName}`;
      throw refusal(was, `to rejoin: ${joining(alive.address)}; ${listed}`);
    }
  }
  if (/^[^#]*--join/m.test(serviceOptions ?? '')) {
    throw refusal(`${service.options} configures this host to join a cluster`, 'to join: systemctl start kontiki');
  }
  return 'found';
}

const joining = (address = 'ADDRESS:7420') =>
  `kontiki up --join ${address} --token-file -, with a join token created on a member by: kontiki token create --nodes 1`;

const refusal = (found: string, fix: string) =>
  new NodeError(
    'MayNotFound',
    `refusing to bootstrap a cluster: ${found}; ${fix}; to bootstrap a new cluster anyway: kontiki up --new-cluster`,
  );
