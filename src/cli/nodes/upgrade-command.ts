/** `kontiki upgrade`: a rolling upgrade of all nodes. */

import { open } from 'node:fs/promises';
import type { Command } from 'commander';
import { digestOf } from '../../lib/files/file-digest.ts';
import { upgradeLines } from '../../machinery/nodes/upgrade-report.ts';
import { type AccessOptions, withAccess } from '../client/api-access.ts';
import { type ClusterCall, callCluster, withCluster } from '../client/cluster-call.ts';
import { commandFailed } from '../terminal/errors.ts';
import { print, wantsJson, withOutput } from '../terminal/output.ts';
import { withProgress } from '../terminal/progress.ts';
import { stdout } from '../terminal/streams.ts';
import { upgradeStatusCodec } from './codecs.ts';
import { checkUpgrade, withShortages } from './upgrade-check.ts';
import { preflight } from './upgrade-preflight.ts';
import { stopsUpgrade } from './upgrade-space.ts';
import { checkText, upgradeRequestedText, upgradeState, upgradeText } from './upgrade-text.ts';

const partBytes = 2 ** 20;
/** How often the upload may fall back to an earlier offset, as after a failover, before the command gives up. */
const rewindsMax = 3;
/** Timeout for the server's checks. */
const checksTimeoutMs = 90_000;

export function addUpgradeCommand(program: Command): void {
  const upgrade = program
    .command('upgrade')
    .topic('Cluster management', 4)
    .description('run, pause and roll back rolling upgrades');
  const command = (usage: string, description: string) => withAccess(upgrade.command(usage).description(description));
  withOutput(
    command(
      'check',
      'show what an upgrade to this binary would affect. Run it with the new binary; it exits with 1 if the upgrade is refused, or needs a confirmation or disk space',
    ),
  )
    .runs('anywhere')
    .examples('kontiki upgrade check')
    .action(check);
  command(
    'start <files...>',
    'start a rolling upgrade from a release binary. Pass one binary per architecture. The upgrade rolls back if a node fails its health check',
  )
    .option('--yes', 'upgrade even if the check finds affected objects')
    .option('--force', "install an older version even if it cannot use the settings; ignore the check's disk space")
    .runs('anywhere')
    .examples('kontiki upgrade start ./kontiki', 'kontiki upgrade start kontiki-x64 kontiki-arm64')
    .action(start);
  withOutput(command('status', "show each node's version and the progress of the upgrade"))
    .runs('anywhere')
    .examples('kontiki upgrade status')
    .action(status);
  command('pause', 'pause the upgrade before the next node')
    .runs('anywhere')
    .examples('kontiki upgrade pause')
    .action((access: AccessOptions) => change(access, { paused: true }));
  command('resume', 'resume a paused upgrade')
    .runs('anywhere')
    .examples('kontiki upgrade resume')
    .action((access: AccessOptions) => change(access, { paused: false }));
  command('rollback', 'roll all nodes back to the previous version. It is refused if that version would not work')
    .option('--force', 'skip the check. A node whose previous version refuses its configuration file still does not roll back')
    .runs('anywhere')
    .examples('kontiki upgrade rollback')
    .action((options: AccessOptions & { force?: boolean }) => change(options, { undo: true, force: options.force }));
}

async function check(options: AccessOptions & { output?: string }): Promise<void> {
  const isJson = wantsJson(options);
  const result = await withShortages(await checkUpgrade(options), options, process.env.KONTIKI_FILE);

  if (isJson) print(result);
  else stdout.write(checkText(result));
  if (result.newerVersion || result.changes.length > 0 || result.shortages?.some(stopsUpgrade)) process.exitCode = 1;
}

async function start(files: string[], access: AccessOptions & { yes?: boolean; force?: boolean }): Promise<void> {
  await preflight(files, access);

  const ordered = await withCluster(access, async (call) => {
    const names: string[] = [];
    for (const file of files) names.push(await withProgress(`uploading ${file}`, send(file, call)));
    return withProgress('verifying the release', call('POST /upgrade', { files: names, force: access.force }, checksTimeoutMs));
  });
  stdout.write(upgradeRequestedText(ordered));
}

async function change(access: AccessOptions, wanted: { paused: boolean } | { undo: true; force?: boolean }): Promise<void> {
  const { upgrade } = await callCluster(access, 'POST /upgrade/change', wanted, checksTimeoutMs);
  for (const line of upgrade ? upgradeLines(upgrade) : []) stdout.write(`${line}\n`);
}

async function status(access: AccessOptions & { output?: string }): Promise<void> {
  const isJson = wantsJson(access);
  const state = upgradeState(await callCluster(access, 'GET /members'));
  const report = await callCluster(access, 'GET /upgrade');
  const latest = report.upgrade ?? undefined;
  if (isJson) print(upgradeStatusCodec.encode({ ...state, upgrade: latest }));
  else stdout.write(upgradeText(state, latest));
}

/** Resolves with the uploaded file's name: its checksum. */
async function send(path: string, call: ClusterCall): Promise<string> {
  await using file = await open(path);
  const [sha256, { size }] = [await digestOf(path), await file.stat()];
  const buffer = Buffer.alloc(partBytes);
  for (let from = 0, rewinds = 0; from < size;) {
    const { bytesRead } = await file.read(buffer, 0, partBytes, from);
    const data = buffer.toString('base64', 0, bytesRead);
    const { has } = await call('POST /upgrade/part', { sha256, from, data, bytes: size });
    // Part of it may exist from an earlier attempt. If chunks go to different nodes, none gets the whole file.
    if (has === from || (has < from && ++rewinds > rewindsMax)) {
      const fix = 'select one node with --server, or run this on a control-plane node';
      throw commandFailed(`the upload of ${path} makes no progress; its chunks may be reaching different nodes: ${fix}`);
    }
    from = has;
  }
  return sha256;
}
