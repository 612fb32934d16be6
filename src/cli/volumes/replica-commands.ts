/** The subcommands of `kontiki volume` that manage the replicas of one volume. */
import type { Command } from 'commander';
import { acceptLoss, mirror } from './volume-copies.ts';

const mirrorHelp = `
Pods that have used the volume before it was mirrored must start anew once. Then it is copied while they write to it. On a terminal you are
asked whether to replace them now; --restart does it without a question.`;

/** `command` adds a subcommand that takes a namespace and the options of API access. */
export function addReplicaCommands(command: (usage: string, description: string) => Command): void {
  command('mirror <claim>', 'keep the volume of a claim on several machines, so that its pods go on when one is lost')
    .option('--copies <number>', 'on how many machines; 1 deletes the other copies', '2')
    .option('--restart', 'replace its running pods now, so that copying begins; they are down for some seconds')
    .addHelpText('after', mirrorHelp)
    .action(mirror);
  command(
    'accept-loss <claim>',
    'go on with an older copy of a mirrored volume when the machines with the latest writes are lost',
  )
    .option('--yes', 'do not ask for confirmation')
    .action(acceptLoss);
}
