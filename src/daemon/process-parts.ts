/** The parts that start and watch the daemon's other threads and processes. */
import type { Joining } from '../cluster/membership/node.ts';
import { type PartContext, Reconciler } from '../cluster/part.ts';
import { showParts } from '../cluster/state/index.ts';
import { silenceMsMax, type WatchedPart } from '../lib/process/watchdog.ts';
import type { BuiltIn } from '../machinery/settings/built-ins.ts';
import type { SettingsRecord } from '../records/cluster-records.ts';
import { agentOptions } from './agent/agent-options.ts';
import { rememberedBuiltIns } from './agent/disabled-built-ins.ts';
import type { AgentHandle, Platform } from './platform.ts';

const heapIntervalMs = 3_000;
/** A firewall's reload can flush the rules. */
const clampIntervalMs = 30_000;

type Node<Needs = unknown> = PartContext & Platform & Needs;

/** The peer thread loads while this thread reads the state. */
export function loadPeerPart({ loadPeer, defer }: Node) {
  const thread = loadPeer();
  defer(() => thread.terminate());
  return { thread };
}

/** The agent loads while this thread starts. A node that may yet be rejected needs none. */
export function loadAgentPart(node: Node<{ join?: Joining }>) {
  const { config, paths, identity, join, createAgent, defer, host, logger } = node;
  const { disabled, remember } = rememberedBuiltIns(node);
  const agent = createAgent({ ...agentOptions(config, paths, host), disabled }, logger);
  defer(() => agent.stop());
  if (!join || identity.member) agent.prepare();

  function disableBuiltIns(names: readonly BuiltIn[]): void {
    remember(names);
    agent.disable(names);
  }

  return { agent, disableBuiltIns };
}

export function agentPart({ agent, run }: Node<{ agent: AgentHandle }>): void {
  run(agent);
}

/** It precedes the parts that make requests, or start threads and processes that do. */
export function proxyBypassPart({ opened, bypassProxy }: Node<{ opened: { settings: SettingsRecord } }>): void {
  const { podCidr, serviceCidr } = opened.settings;
  bypassProxy?.([...podCidr.split(','), ...serviceCidr.split(',')]);
}

/** It precedes the first connection to another node. */
export async function mssClampPart({ config, clampMss, host, logger, run }: Node): Promise<void> {
  if (!clampMss) return;
  if (config.agent.underlayMtu === 0) {
    // An earlier start may have left rules. They only make packets smaller.
    clampMss(config).catch((error: unknown) => logger.debug({ error }, 'failed to remove the MSS clamp'));
    return;
  }

  const failure = (error: unknown) => logger.warn({ error }, 'failed to apply agent.underlayMtu to connections between nodes');
  const reconcile = () => clampMss(config);
  await reconcile().catch(failure);
  run(
    new Reconciler({ name: 'the MSS clamp', clock: host.alignedClock, logger, intervalMs: clampIntervalMs, reconcile, failure }),
  );
}

export function heapPart({ limitHeapGrowth, releaseMemory, host, logger, run }: Node): void {
  const failure = 'failed to limit heap growth';
  const reconcile = () => {
    limitHeapGrowth();
    return releaseMemory?.();
  };
  run(
    new Reconciler({ name: 'the heap limit', clock: host.alignedClock, logger, intervalMs: heapIntervalMs, reconcile, failure }),
  );
}

/** Provides how long ago each thread and process last made progress, for health checks and metrics. */
export function progressPart(
  node: Node<{ peer: { silentMs: number }; agent: AgentHandle; later: { controllerProgress?: () => WatchedPart[] } }>,
) {
  const { peer, agent, later } = node;
  const part = (name: string, ageMs: number): WatchedPart => ({ name, ageMs, ageMsMax: silenceMsMax });
  const parts = (): WatchedPart[] => [
    part('peer-thread', peer.silentMs),
    ...(later.controllerProgress?.() ?? []),
    part('agent', agent.silentMs),
    part('executor', agent.executorSilentMs),
  ];
  showParts(parts);
  return { parts };
}
