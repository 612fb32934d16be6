/**
 * Reverts the agent's changes to the host's kernel: the pod network with its settings, its firewall rules, and the AppArmor
 * profile.
 */

import { AppArmor } from '../../agent/runtime/apparmor.ts';
import { type NodeConfig, pathsOf } from '../../config/config.ts';
import { createExecutor } from '../../host/linux/executor/executor.ts';
import { realDir } from '../../host/linux/real-path.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { systemClock } from '../../lib/time/clock.ts';
import { AddressPool } from '../../machinery/network/address-pool.ts';
import {
  AddressAnnouncer,
  createNodeNetwork,
  HostFirewall,
  removeAddressRules,
  removeHaproxySockets,
} from '../../network/index.ts';
import { cniSettings } from '../agent/agent-options.ts';
import { removeMssClamp } from './mss-clamp.ts';

/**
 * No container may run, and the data must still exist. Must run in the daemon's network namespace. Returns what could not be
 * removed.
 */
export async function cleanUpHost(config: NodeConfig, logger: Logger): Promise<unknown[]> {
  const executor = await createExecutor({ logger });
  const pool = new AddressPool(config.loadBalancer.addresses);
  const dataDir = realDir(pathsOf(config.dataDir).agent);
  const network = createNodeNetwork({ dataDir, executor, logger, cni: cniSettings(config) });
  const failures: unknown[] = [];
  const attempt = (work: Promise<void>) => work.catch((error: unknown) => void failures.push(error));
  try {
    await attempt(new AddressAnnouncer({ executor, pool, nodeIp: config.nodeIp }).set([]));
    await attempt(new HostFirewall({ executor, dataDir, nodeIp: config.nodeIp, clock: systemClock, logger }).remove());
    await attempt(removeAddressRules(executor));
    await attempt(removeHaproxySockets(dataDir));
    await attempt(network.stop());
    await attempt(removeMssClamp());
    await attempt(new AppArmor({ executor, logger }).removeProfile());
  } finally {
    await executor.close();
  }
  return failures;
}
