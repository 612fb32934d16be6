/** `kontiki upgrade`: brings a new version to all machines. */
import { open } from 'node:fs/promises';
import type { Command } from 'commander';
import { digestOf } from '../../lib/file-digest.ts';
import { type UpgradeReport, upgradeLines } from '../../machinery/upgrade-report.ts';
import type { MemberView } from '../../node/members/voting/administration.ts';
import type { OrderedUpgrade } from '../../node/upgrade/orders.ts';
import { type AccessOptions, withAccess } from '../client/api-access.ts';
import { type ClusterCall, callCluster, withCluster } from '../client/cluster-call.ts';
import { CliError } from '../terminal/errors.ts';
import { print, wantsJson, withOutput } from '../terminal/output.ts';
import { withProgress } from '../terminal/progress.ts';
import { orderedText, upgradeState, upgradeText } from './upgrade-text.ts';

const partBytes = 2 ** 20;
/** How often the other side may have less of a file than was sent, as when another machine has taken over. Then the command gives up. */
const setbacksMax = 3;
/** The time for the checks on the other side. */
const orderMs = 60_000;

interface Options extends AccessOptions {
  pause?: boolean;
  resume?: boolean;
  undo?: boolean;
}

type Answer = { upgrade: UpgradeReport | null };

export function addUpgradeCommand(program: Command): void {
  const upgrade = withAccess(program.command('upgrade [files...]'))
    .description('bring a new version, as the one file, to all machines, one after the other; it is undone if one has trouble')
    .option('--pause', 'change no further machine for now')
    .option('--resume', 'go on')
    .option('--undo', 'bring the version before back to all machines')
    // Else it would take the options of its own command.
    .enablePositionalOptions()
    .action(async (files: string[], { pause, resume, undo, ...access }: Options) => {
      const changes = [pause && { paused: true }, resume && { paused: false }, undo && { undo: true }].filter(Boolean);
      if (changes.length + Math.min(files.length, 1) !== 1)
        throw new CliError(
          'Usage',
          'name the one file of the new version (packages/ARCH/kontiki), or give one of --pause, --resume, --undo',
        );
      if (files.length === 0) {
        const { upgrade } = await callCluster<Answer>(access, 'POST', '/upgrade/change', changes[0]);
        for (const line of upgrade ? upgradeLines(upgrade) : []) process.stdout.write(`${line}\n`);
        return;
      }
      const ordered = await withCluster(access, async (call) => {
        const names: string[] = [];
        for (const file of files) names.push(await withProgress(`sending ${file}`, send(file, call)));
        return withProgress('checking it', call<OrderedUpgrade>('POST', '/upgrade', { files: names }, orderMs));
      });
      process.stdout.write(orderedText(ordered));
    });
  withOutput(
    withAccess(upgrade.command('status').description('show the version of each machine, and what to upgrade next')),
  ).action(async (_own, command: Command) => {
    // Options before `status` count, too.
    const access = command.optsWithGlobals<AccessOptions & { output?: string }>();
    const isJson = wantsJson(access);
    const state = upgradeState(await callCluster<MemberView[]>(access, 'GET', '/members'));
    // Daemons of earlier releases do not know this call.
    const report = await callCluster<Answer>(access, 'GET', '/upgrade').catch(() => undefined);
    const latest = report?.upgrade ?? undefined;
    if (isJson) print({ ...state, ...(latest ? { upgrade: latest } : {}) });
    else process.stdout.write(upgradeText(state, latest));
  });
}

/** Resolves with the name of the file there: its checksum. */
async function send(path: string, call: ClusterCall): Promise<string> {
  const file = await open(path).catch((error: unknown) => {
    throw new CliError('Usage', `${path} cannot be read`, {}, error);
  });
  try {
    const [sha256, { size }] = [await digestOf(path), await file.stat()];
    const buffer = Buffer.alloc(partBytes);
    for (let from = 0, setbacks = 0; from < size; ) {
      const { bytesRead } = await file.read(buffer, 0, partBytes, from);
      const data = buffer.toString('base64', 0, bytesRead);
      const { has } = await call<{ has: number }>('POST', '/upgrade/part', { sha256, from, data });
      // Some may be there from an earlier attempt. Where parts go to several machines, none gets all.
      if (has === from || (has < from && ++setbacks > setbacksMax)) {
        const cure = 'name one machine with --server, or run this on one that votes';
        throw new CliError('CommandFailed', `${path} does not arrive, as when its parts reach different machines: ${cure}`);
      }
      from = has;
    }
    return sha256;
  } finally {
    await file.close();
  }
}
