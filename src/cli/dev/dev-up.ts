/** `kontiki dev up`: creates or repairs a local cluster, and waits for it. */

import { closeSync, mkdirSync, openSync } from 'node:fs';
import { resolve } from 'node:path';
import { lockOpen } from '../../data-dir/cli.ts';
import { errorMessage } from '../../lib/errors.ts';
import { NodeError } from '../../lib/node-error.ts';
import { delay, systemClock } from '../../lib/time/clock.ts';
import { labClient } from '../../local-cluster/api.ts';
import { diskMiBMax, diskMiBMin } from '../../local-cluster/disk.ts';
import { startForwarder } from '../../local-cluster/forwarder.ts';
import { destroyLab, prepareLab, repairLab, startLab } from '../../local-cluster/lab.ts';
import { areSet, readSettings } from '../../local-cluster/settings.ts';
import { readOwnLab } from '../../local-cluster/state/ownership.ts';
import { kubeconfigOf, type LabPeer, type LabState, labExists } from '../../local-cluster/state/state.ts';
import type { Client } from '../../machinery/client/client.ts';
import type { Node } from '../../machinery/kinds/types.ts';
import { isReady } from '../../machinery/objects/conditions.ts';
import { nodes } from '../../machinery/resources/resources.ts';
import { commandLogger } from '../terminal/command-logger.ts';
import { CliError, usageError } from '../terminal/errors.ts';
import { say } from '../terminal/output.ts';
import { stderr } from '../terminal/streams.ts';
import { peersOf } from './peer-count.ts';

const readyTimeoutMs = 240_000;
const pollMs = 50;
/** Timeout of one watch, in case its node has gone. */
const watchTimeoutMs = 5_000;

export interface UpOptions {
  dir: string;
  peers?: string;
  disk?: string;
  witness?: boolean;
  config?: string;
  ports: boolean;
}

export async function devUp({ dir, ports, ...options }: UpOptions): Promise<void> {
  const count = peersOf(options.peers);
  if (options.witness && count < 3)
    throw usageError('--witness requires --nodes 3 or more: two control-plane nodes and the witness');
  const diskMiB = options.disk === undefined ? undefined : Number(options.disk);
  if (diskMiB !== undefined && !(Number.isInteger(diskMiB) && diskMiB >= diskMiBMin && diskMiB <= diskMiBMax))
    throw usageError(`--disk must be a number from ${diskMiBMin} to ${diskMiBMax}`);
  const settings = options.config === undefined ? [] : readSettings(options.config, (text) => stderr.write(`warning: ${text}\n`));
  if (process.getuid?.() !== 0) throw new CliError('NotRoot', 'a local cluster creates namespaces and cgroups: run this as root');
  const startedMs = systemClock.monotonicMs();
  const report = (line: string) => say(`${((systemClock.monotonicMs() - startedMs) / 1000).toFixed(1).padStart(5)} s  ${line}`);
  const state = await withLabLock(dir, async () => {
    const found = labExists(dir) ? readOwnLab(dir) : undefined;
    if (found && !found.unfinished) {
      if ((options.peers !== undefined && count !== found.peers.length) || (diskMiB !== undefined && !found.peers[0]?.disk)) {
        const fix = 'remove it with: kontiki dev down';
        throw new CliError('LabExists', `a local ${found.peers.length}-node cluster already exists in ${resolve(dir)}; ${fix}`);
      }
      for (const { name, configFile } of found.peers) {
        if (areSet(settings, configFile)) continue;
        const fix = `edit ${configFile} and restart ${name}, or remove the cluster with: kontiki dev down`;
        throw new CliError(
          'LabExists',
          `${options.config} applies only to a new cluster, and ${name} has a different configuration; ${fix}`,
        );
      }
      await waitForNodes(found, await repairLab(found, report), report);
      return found;
    }
    if (found) {
      report('cleaning up after an interrupted command');
      await destroyLab(found, commandLogger());
    }
    const made = await prepareLab(dir, count, report, settings, diskMiB, options.witness);
    await startLab(made, report);
    await waitForNodes(made, made.peers, report);
    return made;
  });
  // The cluster works without forwarded ports.
  if (ports) await startForwarder(state).catch((error: unknown) => report(errorMessage(error)));
  say(`\nkubectl --kubeconfig ${kubeconfigOf(state)} get nodes`);
}

/** Locks out other commands that would create or remove the same cluster. Throws CliError 'LabExists'. */
export async function withLabLock<T>(dir: string, work: () => Promise<T>): Promise<T> {
  // A new directory has nothing to lock yet.
  mkdirSync(dir, { recursive: true, mode: 0o700 });
  const directory = openSync(dir, 'r');
  try {
    takeDir(directory, dir);
    return await work();
  } finally {
    closeSync(directory);
  }
}

function takeDir(directory: number, dir: string): void {
  try {
    lockOpen(directory);
  } catch (error) {
    if (!(error instanceof NodeError && error.code === 'AlreadyRunning')) throw error;
    throw new CliError('LabExists', `another command is creating or removing the cluster in ${resolve(dir)}; wait for it`);
  }
}

/** Watches the Nodes through the API. Polling would slow down the starting daemons. */
async function waitForNodes(state: LabState, all: readonly LabPeer[], report: (line: string) => void): Promise<void> {
  const peers = all.filter((peer) => !peer.isWitness);
  report('waiting for the nodes to be ready');
  const client = labClient(state);
  const timeout = AbortSignal.timeout(readyTimeoutMs);
  try {
    for (;;) {
      let ready: number | undefined;
      try {
        for await (ready of readyNodes(client, AbortSignal.any([timeout, AbortSignal.timeout(watchTimeoutMs)]))) {
          if (ready >= peers.length) break;
        }
      } catch (error) {
        if (timeout.aborted && ready === undefined)
          throw new CliError('NotReady', `the API server did not respond within ${readyTimeoutMs / 1000} s`, {}, error);
      }
      if (ready !== undefined && ready >= peers.length) break;
      if (timeout.aborted)
        throw new CliError('NotReady', `only ${ready} of ${peers.length} nodes are ready; see ${state.dir}/peer-*/log`);
      await delay(systemClock, pollMs);
    }
  } finally {
    client.close();
  }
  report(`${peers.length} ${peers.length === 1 ? 'node is' : 'nodes are'} ready`);
}

/** How many nodes are ready, now and after each change. */
async function* readyNodes(client: Client, signal: AbortSignal): AsyncGenerator<number> {
  const ready = new Set<string>();
  const take = ({ metadata, status }: Node) => {
    if (isReady({ status })) ready.add(metadata.name);
    else ready.delete(metadata.name);
  };
  const { items, resourceVersion } = await client.list(nodes, { signal });
  for (const node of items) take(node);
  yield ready.size;
  for await (const event of client.watch(nodes, { resourceVersion, signal })) {
    if (event.type === 'BOOKMARK') continue;
    take(event.object);
    yield ready.size;
  }
}
