/** Whether this host is a node, and whether the user's kubeconfig belongs to that node's cluster. */
import { X509Certificate } from 'node:crypto';
import { existsSync, readdirSync, statSync } from 'node:fs';
import { type NodePaths, pathsOf } from '../../config/config.ts';
import { loadConfig } from '../../config/linux/load.ts';
import { readIdentity, runningDaemon } from '../../data-dir/cli.ts';
import { linuxFiles } from '../../host/linux/index.ts';
import { errorCode, tolerating } from '../../lib/errors.ts';
import { printableLine } from '../../lib/text/printable.ts';
import { certificatesIn } from '../../machinery/access/pem.ts';
import {
  type Cluster,
  type Kubeconfig,
  missingKubeconfigText,
  readKubeconfig,
  userKubeconfig,
} from '../../machinery/commands/kubeconfig/file.ts';
import { caOf, partsOf } from '../../machinery/commands/kubeconfig/login.ts';
import { stderr } from '../terminal/streams.ts';

export const canBeNode = process.platform === 'linux';

/** `leftovers`: the data directory has no node, but files, as after `reset` or a failed start. */
export type HostState = 'node' | 'leftovers' | 'empty';

/** A host counts as a node if its configuration or data directory cannot be read. */
export function hostState(): HostState {
  if (!canBeNode) return 'empty';

  const read = (): HostState => {
    const { dataDir, noteFile } = loadConfig();
    const paths = pathsOf(dataDir);
    if (statSync(paths.identity, { throwIfNoEntry: false }) || runningDaemon(paths) !== undefined) return 'node';
    // Its disk may not be mounted.
    if (existsSync(noteFile)) return 'node';
    return tolerating(['ENOENT'], () => readdirSync(dataDir))?.length ? 'leftovers' : 'empty';
  };
  return tolerating(['EACCES', 'ENOTDIR', 'InvalidConfig'], read) ?? 'node';
}

/** The cluster that kubectl would use. A kubeconfig that is not usable has none; the commands that need it report why. */
export const userCluster = (): Cluster | undefined => currentCluster(userKubeconfig);

const currentCluster = (read: () => Kubeconfig) => tolerating(['Usage', 'NoKubeconfig'], () => partsOf(read(), {}).cluster);

/** The user has a kubeconfig, and this host is no node. */
export const hasOnlyKubeconfig = (): boolean => hostState() !== 'node' && userCluster() !== undefined;

/** Why a command has no cluster, and the ways to one. Undefined on a node, and if the user has a kubeconfig. */
export function noClusterText(): string | undefined {
  if (hostState() === 'node' || tolerating(['Usage'], userKubeconfig)?.clusters.length !== 0) return undefined;

  const fix = 'pass --kubeconfig, set KUBECONFIG, or save one as ~/.kube/config';
  const text = canBeNode
    ? `this host is not a node, and has no kubeconfig: to manage a cluster, ${fix}; to make this host a node, run kontiki install or kontiki up as root`
    : `no kubeconfig defines a cluster: ${fix}`;
  return missingKubeconfigText() ?? text;
}

let noted = '';

/** For a command that has chosen between this node and the user's kubeconfig. If their clusters differ, it names the choice. */
export function noteClusterChoice(choice: 'node' | 'kubeconfig'): void {
  const server = otherClusterServer();
  if (server === undefined) return;
  const note =
    choice === 'node'
      ? `using this node's cluster, not ${server} of your kubeconfig; for that one, pass --context`
      : `using ${server} of your kubeconfig, which is not this node's cluster`;
  // A command makes many calls.
  if (note !== noted) stderr.write(`note: ${printableLine(note)}\n`);
  noted = note;
}

/** Undefined if the user's cluster is this node's, or if either is unknown. Only root can read the node's CA. */
function otherClusterServer(): string | undefined {
  try {
    const cluster = canBeNode ? userCluster() : undefined;
    if (!cluster) return undefined;

    const [ofNode, ofUser] = [caKeysOfNode(pathsOf(loadConfig().dataDir)), caKeysOf(cluster)];
    return ofNode.length === 0 || ofNode.some((key) => ofUser.includes(key)) ? undefined : cluster.server;
  } catch (error) {
    // A note must not stop a command that does not need the unreadable file.
    if (errorCode(error) === undefined) throw error;
    return undefined;
  }
}

/** A worker has no kubeconfig, and the only node of a cluster does not record the key. */
function caKeysOfNode(paths: NodePaths): string[] {
  const own = currentCluster(() => readKubeconfig(paths.kubeconfig));
  const recorded = readIdentity(linuxFiles, paths)?.caPublicKey;
  return [...(own ? caKeysOf(own) : []), ...(recorded ? [recorded] : [])];
}

const caKeysOf = (cluster: Cluster): string[] =>
  certificatesIn(caOf(cluster) ?? '').map((pem) =>
    new X509Certificate(pem).publicKey.export({ type: 'spki', format: 'der' }).toString('base64'),
  );
