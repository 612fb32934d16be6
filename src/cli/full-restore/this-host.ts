/** The part of a full restore that follows the restore of the state on this host. Every step can be repeated. */

import { spawn } from 'node:child_process';
import { closeSync, openSync, rmSync } from 'node:fs';
import { resolve } from 'node:path';
import { type NodeConfig, type NodeKeys, pathsOf } from '../../config/config.ts';
import { configVariable, isContainer } from '../../config/linux/load.ts';
import { runningDaemon } from '../../data-dir/cli.ts';
import { poll } from '../../lib/async/poll.ts';
import { systemClock } from '../../lib/time/clock.ts';
import { ownProgram, startPeer } from '../../local-cluster/peers.ts';
import { nodes } from '../../machinery/resources/resources.ts';
import { counted } from '../../machinery/values/words.ts';
import { pollMs, type Restore } from '../../restore-engine/full/context.ts';
import { hasFailures, type RestoreReport, restoreData } from '../../restore-engine/full/data.ts';
import type { FormerNodes } from '../../rpc/messages/backup.ts';
import { type Api, sourceHere, withApi } from '../client/api-access.ts';
import { callDaemon } from '../client/control-client.ts';
import { peerWith } from '../client/local-cluster.ts';
import { checkAndInstall } from '../install/install-commands.ts';
import { runningInit } from '../install/running-init.ts';
import { untilDaemonResponds } from '../nodes/daemon-start.ts';
import { joinCommand } from '../nodes/member-commands.ts';
import { nodeArguments } from '../nodes/node-options.ts';
import { CliError } from '../terminal/errors.ts';

/** `config`: of the host that runs the command. */
export type HostRestore = Restore & { config: NodeConfig };

interface HostOptions {
  configFile: string | undefined;
  keys: NodeKeys;
  /** Changes how many nodes to wait for. */
  awaited: number | undefined;
}

const startMsMax = 180_000;

export async function completeRestore(restore: HostRestore, options: HostOptions): Promise<RestoreReport> {
  const { config, plan, progress, signal } = restore;
  const { controlSocket, restorePlan } = pathsOf(config.dataDir);
  const configFile = options.configFile ?? (process.env[configVariable] || undefined);
  await startDaemon(restore, { ...options, configFile });

  const useApi = async (api: Api) => {
    await showJoinCommands(restore, api, options.awaited);
    const { successors } = await untilNodesJoined(controlSocket, signal);
    for (const [node, former] of Object.entries(successors))
      if (node !== former) progress(`${node} has the labels and taints of ${former}`);
    return restoreData({ ...restore, api: { ...api, clock: systemClock }, successors });
  };
  // KUBECONFIG may point to the original cluster.
  const report = await withApi({}, useApi, sourceHere(configFile));

  if (hasFailures(report)) {
    progress('backups stay paused; to retry what has failed, run this command again; to go on without it: kontiki backup resume');
    return report;
  }
  if (plan.alive.length > 0)
    progress(`backups stay paused; once the original ${plan.alive.join(', ')} are off: kontiki backup resume`);
  else if ((await callDaemon(controlSocket, 'POST /backup/resume')).wasPaused) progress('backups are resumed');
  rmSync(restorePlan, { force: true });
  return report;
}

export async function untilNodesJoined(controlSocket: string, signal: AbortSignal): Promise<FormerNodes> {
  return poll({ clock: systemClock, intervalMs: pollMs, signal }, async () => {
    const former = await callDaemon(controlSocket, 'POST /restore/nodes', {});
    return former.awaited === undefined && former;
  });
}

async function startDaemon({ config, progress }: HostRestore, { configFile, keys }: HostOptions): Promise<void> {
  const paths = pathsOf(config.dataDir);
  let logs = 'kontiki logs';
  let hasExited = false;

  if (runningDaemon(paths) === undefined) {
    progress('starting the daemon');
    const local = peerWith(configFile);
    if (local) startPeer(local.state, local.peer);
    else if (configFile === undefined && runningInit() && !isContainer()) await checkAndInstall(undefined, keys);
    else {
      logs = `${config.dataDir}.log`;
      const words = ['up', ...(configFile ? ['--config', resolve(configFile)] : []), ...nodeArguments(keys)];
      spawnDetached(words, logs).once('exit', () => {
        hasExited = true;
      });
      progress(`it runs without a service and logs to ${logs}; to start it after a reboot: kontiki ${words.join(' ')}`);
    }
  }

  if (!(await untilDaemonResponds(paths, startMsMax, () => hasExited)))
    throw new CliError(
      'NotReady',
      `the state is restored, but the daemon did not start: see ${logs}, then run this command again`,
    );
}

function spawnDetached(words: readonly string[], logFile: string) {
  const [program = '', ...args] = [...ownProgram(), ...words];
  const log = openSync(logFile, 'a', 0o600);
  const child = spawn(program, args, { detached: true, stdio: ['ignore', log, log], cwd: '/' });
  closeSync(log);
  child.unref();
  return child;
}

async function showJoinCommands({ config, progress }: HostRestore, { client }: Api, wanted: number | undefined): Promise<void> {
  const { controlSocket } = pathsOf(config.dataDir);
  const { awaited = 0 } = await callDaemon(controlSocket, 'POST /restore/nodes', { awaited: wanted });
  const missing = awaited - Math.max(1, (await client.list(nodes)).items.length);
  if (missing <= 0) return;

  const offer = await callDaemon(controlSocket, 'POST /members/add', { nodes: missing });
  progress(`waiting for ${counted(missing, 'more node')}. Run this on each:\n\n  ${joinCommand(offer)}`);
  progress('to go on with fewer nodes, interrupt this command and repeat it with --nodes NUMBER');
}
