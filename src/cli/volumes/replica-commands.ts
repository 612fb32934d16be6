/** The subcommands of `kontiki volume` that manage the replicas of one volume. */
import type { Command } from 'commander';
import { withOutput } from '../terminal/output.ts';
import { resolve, verify } from './replica-checks.ts';
import { acceptLoss, mirror } from './volume-replicas.ts';

const mirrorHelp = `
Pods that were using the volume before it became replicated must restart once. The new replicas then sync while the pods write. On a
terminal you are asked whether to restart them now; --restart skips the question.`;

const verifyHelp = `
Pods keep using the volume. Each replica is read at up to 32 MiB/s. If you interrupt this command, the comparison continues.`;

/** `command` adds a subcommand that takes a namespace and the options of API access. */
export function addReplicaCommands(command: (usage: string, description: string) => Command): void {
  command('mirror <pvc>', 'replicate the volume of a PVC across nodes. Its pods then fail over when a node is lost')
    .option('--replicas <number>', 'number of replicas; 1 deletes the others', '2')
    .option('--restart', 'restart its pods now, so that replication starts; they are down for a few seconds')
    .addHelpText('after', mirrorHelp)
    .runs('anywhere')
    .examples('kontiki volume mirror data --replicas 2')
    .action(mirror);
  command(
    'accept-loss <pvc>',
    'continue from an out-of-sync replica, losing the latest writes. Use it when all nodes with an in-sync replica are lost',
  )
    .option('--yes', 'do not ask for confirmation')
    .runs('anywhere')
    .examples('kontiki volume accept-loss data')
    .action(acceptLoss);
  withOutput(command('verify <pvc>', 'compare the replicas of a volume. Exits with 1 if they differ'))
    .addHelpText('after', verifyHelp)
    .runs('anywhere')
    .examples('kontiki volume verify data')
    .action(verify);
  command('resolve <pvc>', 'choose the replica to keep when replicas differ or have diverged')
    .requiredOption('--keep <node>', 'node whose replica to keep')
    .option('--yes', 'do not ask for confirmation')
    .runs('anywhere')
    .examples('kontiki volume resolve data --keep node-1')
    .action(resolve);
}
