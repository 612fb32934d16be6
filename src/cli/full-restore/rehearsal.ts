/**
 * Rehearses a full restore in a local cluster. Its network namespaces have no route out, so no daemon, webhook or pod of it can reach
 * the original nodes, a bucket or an alert receiver. This command reads the target from outside.
 */

import { rmdirSync } from 'node:fs';
import { isIP } from 'node:net';
import { dirname } from 'node:path';
import type { Inventory } from '../../cluster/backup/cli.ts';
import { type NodeConfig, pathsOf } from '../../config/config.ts';
import { loadConfig } from '../../config/linux/load.ts';
import { abortable } from '../../lib/async/deferred.ts';
import { tolerating } from '../../lib/errors.ts';
import { canonical } from '../../lib/net/addresses.ts';
import { rehearsalVariable } from '../../lib/rehearsal.ts';
import { systemClock } from '../../lib/time/clock.ts';
import { destroyLab, prepareLab, startLab } from '../../local-cluster/lab.ts';
import { writePeerConfig } from '../../local-cluster/peers.ts';
import { readOwnLab } from '../../local-cluster/state/ownership.ts';
import { kubeconfigOf, type LabState, labExists, saveLab } from '../../local-cluster/state/state.ts';
import { type RestoreReport, restoreData } from '../../restore-engine/full/data.ts';
import { sourceOfNode, withApi } from '../client/api-access.ts';
import { withLabLock } from '../dev/dev-up.ts';
import { commandLogger } from '../terminal/command-logger.ts';
import { commandFailed } from '../terminal/errors.ts';
import { openRegistryTunnel } from './registry-tunnel.ts';
import { type HostRestore, untilNodesJoined } from './this-host.ts';

export interface RehearsalOptions {
  nodeCount: number;
  keep: boolean;
  inventory: Inventory;
  restoreState(config: NodeConfig): Promise<unknown>;
}

/** The keys of this host's `agent` section that the rehearsal's nodes get. */
const inheritedKeys = ['insecureRegistries', 'registriesFile', 'registryMirrors', 'podsMax', 'allowedUnsafeSysctls'] as const;
const joinMsMax = 300_000;

export const rehearsalDir = ({ dataDir }: NodeConfig) => `${dataDir}-rehearsal`;

export function rehearse(restore: HostRestore, options: RehearsalOptions): Promise<RestoreReport> {
  const dir = rehearsalDir(restore.config);
  const interrupted = new AbortController();
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'])
    process.once(name, () => interrupted.abort(commandFailed('the rehearsal was interrupted')));

  return withLabLock(dir, async () => {
    if (labExists(dir)) {
      restore.progress('removing the previous rehearsal');
      await destroyLab(readOwnLab(dir), commandLogger());
    }

    const lab = await prepareLab(dir, options.nodeCount, restore.progress, []);
    try {
      return await rehearseIn(lab, { ...restore, signal: interrupted.signal }, options);
    } finally {
      if (options.keep) {
        restore.progress(`to inspect the rehearsal: kubectl --kubeconfig ${kubeconfigOf(lab)} get pods -A`);
        restore.progress(`to remove it: kontiki dev down --dir ${dir}`);
      } else {
        await destroyLab(lab, commandLogger());
        tolerating(['ENOTEMPTY', 'EBUSY', 'ENOTDIR'], () => rmdirSync(dir));
      }
    }
  });
}

async function rehearseIn(
  lab: LabState,
  restore: HostRestore,
  { inventory, restoreState }: RehearsalOptions,
): Promise<RestoreReport> {
  const { config, plan, progress, signal } = restore;
  const first = lab.peers[0]!;
  const socket = `${dirname(first.configFile)}/registry.sock`;
  lab.env = { [rehearsalVariable]: socket };
  saveLab(lab);

  const inherited = inheritedKeys.map((key) => ({ path: ['agent', key], value: config.agent[key] }));
  for (const [index, peer] of lab.peers.entries()) {
    const name = { path: ['nodeName'], value: plan.nodes[index]?.name ?? `rehearsal-${peer.number}` };
    writePeerConfig(lab, peer, loadConfig(peer.configFile).nodeIp, [...inherited, name]);
  }

  using _tunnel = await openRegistryTunnel(socket, addressesOf(inventory));
  await restoreState(loadConfig(first.configFile));
  await startLab(lab, progress);
  const { successors } = await untilNodesJoined(
    pathsOf(first.dataDir).controlSocket,
    AbortSignal.any([signal, AbortSignal.timeout(joinMsMax)]),
  );

  const source = sourceOfNode(kubeconfigOf(lab));
  return await withApi(
    {},
    (api) => abortable(restoreData({ ...restore, api: { ...api, clock: systemClock }, successors }), signal),
    source,
  );
}

function addressesOf({ nodes, services }: Inventory): string[] {
  const ofNodes = nodes.flatMap(({ status }) => status?.addresses ?? []).map(({ address }) => address);
  const ofServices = services.flatMap(({ spec, status }) => [
    ...(spec?.clusterIPs ?? []),
    ...(spec?.externalIPs ?? []),
    ...(status?.loadBalancer?.ingress ?? []).flatMap(({ ip }) => ip ?? []),
  ]);
  return [...ofNodes, ...ofServices].filter((address) => isIP(address)).map(canonical);
}
