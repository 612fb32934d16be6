/**
 * Support for commands that target a local cluster from outside its network, where its addresses are unreachable or belong to
 * other hosts.
 */

import { spawnSync } from 'node:child_process';
import { existsSync, statSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { delimiter, dirname, resolve } from 'node:path';
import type { Command } from 'commander';
import { pathsOf } from '../../config/config.ts';
import { loadConfig } from '../../config/linux/load.ts';
import { tolerating } from '../../lib/errors.ts';
import { isOfCluster } from '../../local-cluster/state/leak-guard.ts';
import { type OpenPort, readPorts } from '../../local-cluster/state/ports.ts';
import { type LabPeer, type LabState, labDirDefault, labExists, readLab } from '../../local-cluster/state/state.ts';
import { stderr } from '../terminal/streams.ts';
import { hasOnlyKubeconfig, noClusterText } from './this-host.ts';

/** Also undefined if only root can read the directory. */
const at = (dir: string) => tolerating(['EACCES'], () => (labExists(dir) ? readLab(dir) : undefined));

/** The peer whose configuration this is. */
export function peerWith(config: string | undefined): { state: LabState; peer: LabPeer } | undefined {
  const state = config === undefined ? undefined : at(dirname(dirname(resolve(config))));
  const peer = state?.peers.find(({ configFile }) => configFile === resolve(config ?? ''));
  return state && peer && { state, peer };
}

/** The local cluster whose directory holds the first kubeconfig. */
function clusterOf(kubeconfig: string | undefined): LabState | undefined {
  const [first] = (kubeconfig ?? '').split(delimiter).filter((file) => file !== '');
  return first === undefined ? undefined : at(dirname(resolve(first)));
}

/** The kubeconfig's cluster, or the one in the current directory. */
export const nearbyCluster = (kubeconfig = process.env.KUBECONFIG) => clusterOf(kubeconfig) ?? at(labDirDefault);

/** Says that no daemon runs, and what the user may have meant. */
export function noDaemonText(socketPath: string): string {
  const silent = `no daemon is listening on ${socketPath}`;
  const nearby = nearbyCluster();
  const peer = nearby?.peers.find(({ dataDir }) => pathsOf(dataDir).controlSocket === socketPath);
  if (peer) return `${silent}; start it with: kontiki dev start ${peer.number}`;
  const first = nearby?.peers[0];
  const dataDir = dirname(dirname(socketPath));
  const isNoNode = !existsSync(pathsOf(dataDir).identity) && hasOnlyKubeconfig();
  const fix = isNoNode ? 'this host is not a node: run this as root on one' : 'start it with: kontiki up';
  const lacking = noClusterText();
  // With --config, the user means that node.
  const text = lacking && dataDir === loadConfig().dataDir ? lacking : `${silent}; ${fix}`;
  return `${text}${first ? `, or use the local cluster on this host: --config ${first.configFile}` : ''}`;
}

/**
 * Reruns this command in another network namespace, such as /proc/PID/ns/net, and adopts its exit code. False if that is the
 * current namespace.
 */
export function ranInNetwork(network: string): boolean {
  const [there, here] = [statSync(network), statSync('/proc/self/ns/net')];
  if (there.dev === here.dev && there.ino === here.ino) return false;
  const command = [process.execPath, ...process.execArgv, ...process.argv.slice(1)];
  const { status, error } = spawnSync('nsenter', [`--net=${network}`, ...command], { stdio: 'inherit' });
  if (error) throw error;
  process.exitCode = status ?? 1;
  return true;
}

/** Whether this process runs in a local cluster's network. */
export const isInside = () => Object.values(networkInterfaces()).some((all) => all?.some(({ address }) => isOfCluster(address)));

/** Appends a note to a command's output on how to reach the local cluster's addresses in it. */
export function explainAddresses(program: Command): void {
  let shown = '';
  let state: LabState | undefined;
  let operands: readonly string[] = [];
  program.hook('preAction', (_, command) => {
    operands = command.args;
    const { config, kubeconfig = process.env.KUBECONFIG } = command.opts<{ config?: string; kubeconfig?: string }>();
    if (command.parent?.name() === 'dev' || isInside()) return;
    state = config === undefined ? clusterOf(kubeconfig) : peerWith(config)?.state;
    if (!state) return;
    const { stdout } = process;
    const write = stdout.write.bind(stdout) as (...all: unknown[]) => boolean;
    stdout.write = (...all: unknown[]) => {
      if (typeof all[0] === 'string' && shown.length < shownMax) shown += all[0];
      return write(...all);
    };
  });
  program.hook('postAction', () => {
    if (state) stderr.write(addressNote(shown, { operands, dir: state.dir, ports: readPorts(state)?.ports ?? [] }));
  });
}

const shownMax = 1 << 20;

const ingressKinds = new Set(['ing', 'ingress', 'ingresses', 'ingressroute', 'ways']);

interface Reachable {
  /** The command's operands, such as `svc/web`, whose ports are listed. */
  operands: readonly string[];
  dir: string;
  ports: readonly OpenPort[];
}

/** '' for output without such addresses, or for machine-readable output. Pure. */
export function addressNote(shown: string, { operands, dir, ports }: Reachable): string {
  const found = shown.match(/\b10\.\d+\.\d+\.\d+\b/g)?.find(isOfCluster);
  if (!found || /^\s*[{[]/.test(shown)) return '';
  const words = new Set(operands.flatMap((operand) => operand.split(/[/:]/)));
  const isIngress = operands.some((operand) => ingressKinds.has(operand.split('/')[0] as string));
  const isMeant = ({ service }: OpenPort) => (service ? words.has(service.split('/')[1] as string) : isIngress);
  const here = ports.filter(isMeant).map((one) => `127.0.0.1:${one.localPort} (${one.for})`);
  const option = resolve(labDirDefault) === dir ? '' : ` --dir ${dir}`;
  return [
    `\nIP addresses such as ${found} are reachable only inside the local cluster: kontiki dev shell 1${option}`,
    `From this host: ${here.length > 0 ? here.join(', ') : `kontiki dev ports${option}`}\n`,
  ].join('\n');
}
