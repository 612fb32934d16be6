/** `kontiki install` and `kontiki uninstall`: this machine's service, whatever starts services here. */

import { stdin, stdout } from 'node:process';
import type { Command } from 'commander';
import { configVariable, loadConfig } from '../../node/config/config.ts';
import { readGivenToken } from '../../node/members/entering/given-token.ts';
import { replicasOf } from '../../node/members/leaving/machine-reset.ts';
import { type GivenToken, joiningOf } from '../machines/joining.ts';
import { reset } from '../machines/reset-command.ts';
import { askCluster, judgeReset } from '../machines/reset-guard.ts';
import { confirmed } from '../terminal/confirmation.ts';
import { CliError } from '../terminal/errors.ts';
import { demandMachine, install, removeFiles, removeService } from './install.ts';

interface InstallOptions extends GivenToken {
  join?: string;
  witness?: boolean;
}

/** Refuses as `kontiki reset` does, but while the daemon still runs and the replicas can move. */
async function guardReplicas(): Promise<void> {
  const config = loadConfig(undefined);
  const replicas = replicasOf(config);
  if (replicas.length > 0) stdout.write(judgeReset(config.nodeName, replicas, await askCluster(config), false));
}

export function addInstallCommands(program: Command): void {
  program
    .command('install')
    .description('start Kontiki now and whenever this machine boots; found a cluster, or join one with --join')
    .option('--join <address>', 'address of a machine of the cluster, for example 10.0.0.1:7420')
    .option('--witness', 'this machine only votes, as the third beside two')
    .option('--token-file <file>', 'file with the join token; - for standard input; or set KONTIKI_TOKEN')
    .action(async (options: InstallOptions) => {
      const joining = joiningOf(options, process.env);
      if (options.witness && !joining) throw new CliError('Usage', '--witness needs --join: it founds no cluster');
      const file = joining?.tokenFile;
      const token = joining?.token ?? (file === undefined ? undefined : await readGivenToken(file));
      const { program: path, init } = await install(
        joining && { address: joining.address, witness: options.witness, ...(token ? { token } : {}) },
      );
      stdout.write(`${path} runs now, and whenever this machine boots (${init})\n`);
    });
  program
    .command('uninstall')
    .description('undo install: stop the daemon and all containers, and remove the program; the volumes of claims stay')
    .option('--yes', 'do not ask')
    .option('--abandon-replicas', 'continue even if this node has the last in-sync replica of a volume')
    .action(async ({ yes, abandonReplicas }: { yes?: boolean; abandonReplicas?: boolean }) => {
      // It would remove the service of this computer, and the data of another daemon.
      if (process.env[configVariable])
        throw new CliError(
          'Usage',
          `uninstall is about the installed service, which has its own configuration: unset ${configVariable}`,
        );
      demandMachine();
      if (!abandonReplicas) await guardReplicas();
      const question = 'All containers of this machine end, and it leaves its place in the cluster. Continue?';
      if (!(await confirmed(yes, question, stdin.isTTY && stdout.isTTY))) return void stdout.write('Nothing was changed.\n');
      removeService();
      await reset({ yes: true });
      await removeFiles();
    });
}
