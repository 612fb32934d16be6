/** The subcommands of `kontiki volume` that manage the replicas of one volume. */
import type { Command } from 'commander';
import { withOutput } from '../terminal/output.ts';
import { resolve, verify } from './replica-checks.ts';
import { acceptLoss, mirror } from './volume-copies.ts';

const mirrorHelp = `
Pods that have used the volume before it was mirrored must start anew once. Then it is copied while they write to it. On a terminal you are
asked whether to replace them now; --restart does it without a question.`;

const verifyHelp = `
Pods go on using the volume. Each replica is read at up to 32 MiB/s. If you interrupt this command, the comparison continues.`;

/** `command` adds a subcommand that takes a namespace and the options of API access. */
export function addReplicaCommands(command: (usage: string, description: string) => Command): void {
  command('mirror <pvc>', 'keep the volume of a claim on several machines, so that its pods go on when one is lost')
    .option('--replicas <number>', 'on how many machines; 1 deletes the other copies', '2')
    .option('--restart', 'replace its running pods now, so that copying begins; they are down for some seconds')
    .addHelpText('after', mirrorHelp)
    .action(mirror);
  command('accept-loss <pvc>', 'go on with an older copy of a mirrored volume when the machines with the latest writes are lost')
    .option('--yes', 'do not ask for confirmation')
    .action(acceptLoss);
  withOutput(command('verify <pvc>', 'compare the replicas of a mirrored volume now; exits with 1 if they differ'))
    .addHelpText('after', verifyHelp)
    .action(verify);
  command('resolve <pvc>', 'choose the replica that counts when the replicas of a mirrored volume differ or have diverged')
    .requiredOption('--keep <node>', 'name of the node whose replica counts')
    .option('--yes', 'do not ask for confirmation')
    .action(resolve);
}
