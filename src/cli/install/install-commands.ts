/** `kontiki install` and `kontiki uninstall`, for any supported service manager. */

import type { Command } from 'commander';
import { readGivenToken } from '../../cluster/membership/cli.ts';
import type { NodeKeys } from '../../config/config.ts';
import { endpointOf } from '../../config/endpoint.ts';
import { configVariable } from '../../config/linux/load.ts';
import { type GivenToken, joiningOf } from '../nodes/joining.ts';
import { type NodeOptions, nodeKeysOf, withNodeOptions } from '../nodes/node-options.ts';
import { answerOf } from '../nodes/reachability.ts';
import { guardReplicas, reset } from '../nodes/reset-command.ts';
import { confirmed } from '../terminal/confirmation.ts';
import { usageError } from '../terminal/errors.ts';
import { stdout } from '../terminal/streams.ts';
import {
  demandNode,
  type Installed,
  install,
  isInstalled,
  keepsOptions,
  removeFiles,
  removeService,
  serviceOptions,
} from './install.ts';
import { preflight } from './preflight.ts';
import type { Joined } from './service-files.ts';
import { removeUnpackedBuilds } from './unpacked-builds.ts';

interface InstallOptions extends GivenToken, NodeOptions {
  join?: string;
  witness?: boolean;
}

/** `member add` sets the two variables: see remote-install.ts. */
export async function checkAndInstall(join: Joined | undefined, keys: NodeKeys): Promise<Installed> {
  demandNode();
  const { KONTIKI_REACHED_AT: reachedAt, KONTIKI_FIRST_UNPACK: isFirstUnpack } = process.env;
  // The service has its own configuration.
  delete process.env[configVariable];
  try {
    const checked = keepsOptions(join) ? keys : await preflight(join, keys, serviceOptions(), reachedAt);
    // Hosts that are provisioned in parallel may be ready before the first node is.
    const endpoint = join && reachedAt === undefined ? endpointOf(join.address) : undefined;
    const isEarly = endpoint !== undefined && (await answerOf(endpoint.host, endpoint.port)) !== 'open';
    return await install(join, checked, isEarly);
  } catch (error) {
    if (isFirstUnpack && !isInstalled()) await removeUnpackedBuilds('/var/cache/kontiki');
    throw error;
  }
}

export function addInstallCommands(program: Command): void {
  withNodeOptions(program.command('install'))
    .description('install and start Kontiki as a service. Bootstraps a new cluster, or joins one with --join')
    .option('--join <address>', 'address of a node of the cluster, such as 10.0.0.1:7420')
    .option('--witness', 'run as a witness, the tiebreaker for two nodes')
    .option('--token-file <file>', 'file with the join token; - for standard input; or set KONTIKI_TOKEN')
    .action(async (options: InstallOptions) => {
      const joining = joiningOf(options, process.env);
      if (options.witness && !joining) throw usageError('--witness requires --join: a witness cannot bootstrap a cluster');
      const file = joining?.tokenFile;
      const token = joining?.token ?? (file === undefined ? undefined : await readGivenToken(file));
      const join = joining && { address: joining.address, witness: options.witness, ...(token ? { token } : {}) };
      const { program: path, init } = await checkAndInstall(join, nodeKeysOf(options));
      stdout.write(`${path} is running, and starts at boot (${init})\n`);
    });
  program
    .command('uninstall')
    .description('stop and remove Kontiki and its containers. PVC volumes are kept')
    .option('--yes', 'do not ask')
    .option('--abandon-replicas', 'continue even if this node has the last in-sync replica of a volume')
    .action(async ({ yes, abandonReplicas }: { yes?: boolean; abandonReplicas?: boolean }) => {
      // It would remove this host's service, but another daemon's data.
      if (process.env[configVariable])
        throw usageError(`uninstall applies to the installed service, which has its own configuration: unset ${configVariable}`);
      demandNode();
      await guardReplicas({ abandonReplicas });
      const question = 'This stops all containers on this node and erases its cluster membership. Continue?';
      if (!(await confirmed(yes, question))) return stdout.write('Nothing was changed.\n');
      removeService();
      await reset({ yes: true });
      await removeFiles();
    });
}
