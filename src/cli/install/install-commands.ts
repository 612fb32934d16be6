/** `kontiki install` and `kontiki uninstall`, for any supported service manager. */

import type { Command } from 'commander';
import { readGivenToken } from '../../cluster/membership/cli.ts';
import { type NodeKeys, pathsOf } from '../../config/config.ts';
import { endpointOf } from '../../config/endpoint.ts';
import { configVariable, loadDaemonConfig } from '../../config/linux/load.ts';
import { chooseNodeIp } from '../../config/linux/node-ip.ts';
import { readIdentity } from '../../data-dir/cli.ts';
import { linuxFiles } from '../../host/linux/index.ts';
import { callDaemon } from '../client/control-client.ts';
import { offerToOpenPorts, type PortHost, readClosedPorts } from '../nodes/host-ports.ts';
import { type GivenToken, joiningOf } from '../nodes/joining.ts';
import { type NodeOptions, nodeKeysOf, withNodeOptions } from '../nodes/node-options.ts';
import { warnOfPodNetwork } from '../nodes/pod-network-warning.ts';
import { responseOf } from '../nodes/reachability.ts';
import { guardReplicas, reset } from '../nodes/reset-command.ts';
import { confirmed } from '../terminal/confirmation.ts';
import { usageError } from '../terminal/errors.ts';
import { print } from '../terminal/output.ts';
import { stdout } from '../terminal/streams.ts';
import {
  demandNode,
  type Installed,
  install,
  isInstalled,
  keepsOptions,
  removeFiles,
  removeService,
  reportStep,
  serviceOptions,
} from './install.ts';
import { preflight } from './preflight.ts';
import type { Joined } from './service-files.ts';
import { removeUnpackedBuilds } from './unpacked-builds.ts';

interface InstallOptions extends GivenToken, NodeOptions {
  join?: string;
  witness?: boolean;
  openPorts?: true;
  checkPorts?: true;
}

/** `member add` sets the two variables: see remote-install.ts. */
export async function checkAndInstall(join: Joined | undefined, keys: NodeKeys, ports?: 'open' | 'ask'): Promise<Installed> {
  demandNode();
  const { KONTIKI_REACHED_AT: reachedAt, KONTIKI_FIRST_UNPACK: isFirstUnpack } = process.env;
  // The service has its own configuration.
  delete process.env[configVariable];
  reportStep('checking this host');
  try {
    const checked = keepsOptions(join) ? keys : await preflight(join, keys, serviceOptions(), reachedAt);
    // With unknown options, the service may use other ports.
    if (ports === 'open' || (ports && !keepsOptions(join)))
      await offerToOpenPorts(await portHostOf(join, checked), ports === 'open');

    // Hosts that are provisioned in parallel may be ready before the first node is.
    const endpoint = join && reachedAt === undefined ? endpointOf(join.address) : undefined;
    const isEarly = endpoint !== undefined && (await responseOf(endpoint.host, endpoint.port)) !== 'open';
    return await install(join, checked, isEarly);
  } catch (error) {
    if (isFirstUnpack && !isInstalled()) await removeUnpackedBuilds('/var/cache/kontiki');
    throw error;
  }
}

async function portHostOf(join: Joined | undefined, keys: NodeKeys): Promise<PortHost> {
  const config = loadDaemonConfig(undefined, keys);
  const identity = readIdentity(linuxFiles, pathsOf(config.dataDir));
  if (!identity?.member) await chooseNodeIp(config, join?.address);
  return { ...config, witness: Boolean(config.witness || join?.witness || identity?.witness) };
}

async function checkPodNetwork(keys: NodeKeys): Promise<void> {
  const { nodeName, dataDir, witness, agent } = loadDaemonConfig(undefined, keys);
  if (witness || agent.network === 'cni') return;
  await warnOfPodNetwork([nodeName], () => callDaemon(pathsOf(dataDir).controlSocket, 'GET /members'));
}

export function addInstallCommands(program: Command): void {
  withNodeOptions(program.command('install'))
    .description('install and start Kontiki as a service. Bootstraps a new cluster, or joins one with --join')
    .option('--join <address>', 'address of a node of the cluster, such as 10.0.0.1:7420')
    .option('--witness', 'run as a witness, the tiebreaker for two nodes')
    .option('--token-file <file>', 'file with the join token; - for standard input; or set KONTIKI_TOKEN')
    .option('--open-ports', "open the node's ports in ufw or firewalld, to any source, without asking")
    .option('--check-ports', 'install nothing, and print the ports that the firewall closes as JSON')
    .topic('This host', 1)
    .runs('linux')
    .examples('kontiki install --open-ports', 'kontiki install --join 10.0.0.1:7420 --token-file token.txt')
    .action(async (options: InstallOptions) => {
      const joining = joiningOf(options, process.env);
      if (options.witness && !joining) throw usageError('--witness requires --join: a witness cannot bootstrap a cluster');
      const file = joining?.tokenFile;
      const token = joining?.token ?? (file === undefined ? undefined : await readGivenToken(file));
      const join = joining && { address: joining.address, witness: options.witness, ...(token ? { token } : {}) };
      const keys = nodeKeysOf(options);
      if (options.checkPorts) {
        demandNode();
        return print(await readClosedPorts(await portHostOf(join, keys)));
      }

      const { program: path, init } = await checkAndInstall(join, keys, options.openPorts ? 'open' : 'ask');
      stdout.write(`${path} is running, and starts at boot (${init})\n`);
      // `member add` warns by itself.
      if (join && !join.witness && process.env.KONTIKI_REACHED_AT === undefined) await checkPodNetwork(keys);
    });
  program
    .command('uninstall')
    .description('stop and remove Kontiki and its containers. PVC volumes are kept')
    .option('--yes', 'do not ask')
    .option('--abandon-replicas', 'continue even if this node has the last in-sync replica of a volume')
    .topic('This host', 2)
    .runs('host')
    .examples('kontiki uninstall')
    .action(async ({ yes, abandonReplicas }: { yes?: boolean; abandonReplicas?: boolean }) => {
      // It would remove this host's service, but another daemon's data.
      if (process.env[configVariable])
        throw usageError(`uninstall applies to the installed service, which has its own configuration: unset ${configVariable}`);
      demandNode();
      await guardReplicas({ abandonReplicas });
      const question = 'This stops all containers on this node and erases its cluster membership. Continue?';
      if (!(await confirmed(yes, question))) return stdout.write('Nothing was changed.\n');
      await removeService();
      await reset({ yes: true });
      await removeFiles();
    });
}
