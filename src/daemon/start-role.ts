/** Starts and stops the parts of a control-plane node or a worker. */
import type { DaemonContext } from '../cluster/context.ts';
import { decommission } from '../cluster/membership/index.ts';
import type { Joining } from '../cluster/membership/node.ts';
import type { Lifecycle } from '../cluster/part.ts';
import type { DiskSpace } from '../data-dir/disk-space.ts';
import { FailingLoops } from '../lib/async/loop-health.ts';
import { NodeError } from '../lib/node-error.ts';
import type { PeerThread } from '../peer/peer-thread-handle.ts';
import type { AgentHandle, Platform } from './platform.ts';
import { createScope, type RoleContext } from './role.ts';
import { controlPlane, worker } from './roles.ts';

export interface NodeOptions extends DaemonContext, Platform, Omit<Lifecycle, 'leaveCluster'> {
  join?: Joining;
  /** The cluster has removed this node, and everything is stopped. The process should exit. */
  onRemoved(message: string): void;
}

export interface RunningNode {
  /** Ends the pods, waits for other nodes that end theirs, and makes `stop` transfer the only vote. The daemon keeps running. */
  beginHostShutdown(): Promise<void>;
  /** With `announce` false, the caller has already notified the other nodes. */
  stop(announce?: boolean): Promise<void>;
}

export interface ControlPlaneOptions extends NodeOptions {
  disk: DiskSpace;
  /** Aborts when the daemon stops, which may be while this start still waits for other nodes. */
  ending: AbortSignal;
  /** This node should no longer hold the log: see Forgotten. It keeps running until it is stopped. */
  onDemoted(index: number): void;
}

/**
 * Resolves when the API serves and the agent has started. Resolves with undefined when the node has a new identity and must
 * restart. Throws NodeError 'BecomesWorker' when it should not hold the log. After a failure everything is closed.
 */
export async function startControlPlane(options: ControlPlaneOptions): Promise<RunningNode | undefined> {
  const { context, departed } = contextOf(options, options.ending);
  const { identity, config, logger } = options;
  const restarting = new Error('the node restarts with a new identity');
  try {
    const node = await controlPlane.start({
      ...context,
      demote(index) {
        context.abort(new NodeError('BecomesWorker', 'this node is being demoted to a worker node'));
        options.onDemoted(index);
      },
      async restart(between) {
        await context.close();
        between();
        throw restarting;
      },
    });
    logger.info({ peer: identity.id, api: config.api.port }, 'the daemon is ready');
    return running(node, async (isHostShutdown) => {
      await node.flushControllerEvents();
      if (isHostShutdown) await node.transferVote();
      await node.state.handOver();
    });
  } catch (error) {
    if (error === restarting) return undefined;
    // When the cluster has removed this node, onRemoved ends the process.
    await departed();
    await context.close().catch((cause: unknown) => logger.warn({ error: cause }, 'a component did not stop cleanly'));
    throw error;
  }
}

/** Resolves when the agent runs and the control socket listens. After `promote` the worker keeps running until it is stopped. */
export async function startWorker(options: NodeOptions & { promote(): void }): Promise<RunningNode> {
  const node = await worker.start(contextOf(options).context);
  node.logger.info({ peer: node.identity.id, api: node.config.api.port }, 'the daemon is ready, as a worker node');
  return running(node);
}

function contextOf<Options extends NodeOptions>(options: Options, parent?: AbortSignal) {
  let decommissioning: Promise<void> | undefined;
  async function leaveCluster(): Promise<void> {
    // The daemon is already stopping. Its next start detects the removal again.
    if (context.signal.aborted) return;
    context.abort(new NodeError('Removed', 'this node was removed from the cluster'));
    decommissioning = decommission({ ...options, stop: context.close }).then(options.onRemoved);
    await decommissioning;
  }
  const failingLoops = new FailingLoops(options.clock);
  const context = { ...options, ...createScope(parent), logger: failingLoops.attach(options.logger), failingLoops, leaveCluster };
  return { context, departed: () => decommissioning };
}

function running(
  node: RoleContext & { agent: Pick<AgentHandle, 'endPods'>; peer: PeerThread; announceShutdown(): Promise<void> },
  transferLeadership?: (isHostShutdown: boolean) => Promise<void>,
): RunningNode {
  const { config, logger } = node;
  let isHostShutdown = false;
  return {
    async beginHostShutdown() {
      isHostShutdown = true;
      const graceMs = config.agent.shutdownGracePeriodSeconds * 1_000;
      if (graceMs === 0) return;

      await Promise.all([node.peer.call('beginShutdown', null), node.agent.endPods()]);
      await node.peer.call('waitForShutdowns', graceMs);
    },
    async stop(announce = true) {
      logger.info({}, 'stopping; containers keep running');
      node.abort(new NodeError('Stopped', 'the daemon is stopping'));
      if (announce) {
        await node
          .announceShutdown()
          .catch((error: unknown) => logger.warn({ error }, 'failed to notify other nodes of the shutdown'));
      }
      await transferLeadership?.(isHostShutdown);
      await node.close();
    },
  };
}
