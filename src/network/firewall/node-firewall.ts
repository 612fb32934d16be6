/** Keeps the host firewall open for the cluster's current nodes, until the agent stops. */
import { readFileSync } from 'node:fs';
import type { Executor } from '../../host/executor.ts';
import { LoopHealth } from '../../lib/async/loop-health.ts';
import { RepeatingTask } from '../../lib/async/repeating-task.ts';
import { errorCode } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { Informer } from '../../machinery/client/informer.ts';
import type { Node } from '../../machinery/kinds/types.ts';
import { mirrorPort } from '../../machinery/volumes/replica-status.ts';
import type { PodNetwork } from '../pod/types.ts';
import { HostFirewall, legacyFiles } from './host-firewall.ts';
import { openingsOf } from './openings.ts';

/** Legacy iptables reports no changes, so it is polled at this interval. */
const legacyPollMs = 3_000;

export interface NodeFirewallOptions {
  options: {
    nodeName: string;
    nodeIp: string;
    dataDir: string;
    daemonPorts?: { api: number; peer: number };
    kubelet?: { port: number };
    cni?: { podNetwork?: { ranges: readonly string[] } };
  };
  network: Pick<PodNetwork, 'tunnelPorts'>;
  executor: Executor;
  aligned: Clock;
  logger: Logger;
  signal: AbortSignal;
}

/** Returns the function to call when another program has changed nftables, or when the tunnel ports have changed. */
export function keepFirewallOpen(parts: NodeFirewallOptions, nodes: Informer<Node>, onChange: () => void): () => void {
  const { options, network, executor, aligned: clock, logger, signal } = parts;
  const { nodeName, nodeIp, dataDir, daemonPorts, kubelet, cni } = options;
  // An agent without a daemon is no cluster member.
  if (!daemonPorts) return () => undefined;
  const firewall = new HostFirewall({ executor, dataDir, nodeIp, clock, logger, onChange });
  const onError = (error: unknown) => signal.aborted || logger.warn({ error }, 'failed to check the host firewall');
  const poll = new RepeatingTask({
    health: new LoopHealth('legacy iptables', logger),
    clock,
    intervalMs: legacyPollMs,
    run: () => firewall.refreshLegacy(legacyFiles.filter(listsFilterTable)),
    onError,
  });
  let isSynced = false;
  let isDue = false;
  const update = () => {
    isDue = false;
    if (!isSynced) return;
    const podPorts = [daemonPorts.api, ...(kubelet ? [kubelet.port] : [])];
    const ports = { podPorts, peerPorts: [daemonPorts.peer, mirrorPort], tunnelPorts: network.tunnelPorts ?? [] };
    firewall.set(openingsOf({ nodeName, nodes: nodes.list(), ...ports, cniCidrs: cni?.podNetwork?.ranges }));
  };
  // A relist reports every node, and needs only one update.
  nodes.onChange(() => {
    if (!isDue) queueMicrotask(update);
    isDue = true;
  });
  const start = async () => {
    await firewall.start();
    poll.start();
    const stop = () => void Promise.all([poll.stop(), firewall.stop()]);
    if (signal.aborted) return stop();
    signal.addEventListener('abort', stop, { once: true });
    await nodes.synced(signal);
    isSynced = true;
    update();
  };
  start().catch(onError);
  return () => {
    update();
    firewall.refresh();
  };
}

function listsFilterTable(file: string): boolean {
  try {
    return /^filter$/m.test(readFileSync(file, 'utf8'));
  } catch (error) {
    // The kernel module is not loaded.
    if (errorCode(error) === 'ENOENT') return false;
    throw error;
  }
}
