/** A writer's path to the record, through its agent. Each message may be delayed or lost. */

import type { ReplicaRecord, ReplicaRecordChange } from '../../../src/machinery/volumes/replica-record.ts';
import { changeRecord } from '../../../src/storage/replication/agent/record-change.ts';
import type { Node } from './node.ts';
import type { World } from './world.ts';

export const apiLatencyMs = (world: World): number => (world.chance(0.1) ? 3_000 : 20);

/** The agent may exit before it replies, while its last request is in flight. */
export async function requestChange(
  world: World,
  node: Node,
  change: ReplicaRecordChange,
  signal: AbortSignal,
): Promise<ReplicaRecord> {
  if (!world.chance(0.2)) return send(world, node, change, signal);

  const agent = new AbortController();
  // Nobody is left to read the response.
  send(world, node, change, AbortSignal.any([signal, agent.signal])).catch(() => undefined);
  await world.pause(100, world.clock, signal);
  agent.abort(new Error('the agent has ended'));
  throw agent.signal.reason;
}

function send(world: World, node: Node, change: ReplicaRecordChange, signal: AbortSignal): Promise<ReplicaRecord> {
  async function receive(): Promise<void> {
    await world.pause(apiLatencyMs(world), node.clock, signal);
    if (node.isCutOff) throw new Error('lost');
  }

  async function compareAndSwap(before: ReplicaRecord, after: ReplicaRecord): Promise<boolean> {
    await world.pause(apiLatencyMs(world));
    if (node.isCutOff) throw new Error('lost');
    if (world.record !== before) return false;
    world.commit(after);
    return true;
  }

  async function replace(before: ReplicaRecord, after: ReplicaRecord): Promise<boolean> {
    const request = compareAndSwap(before, after);
    if (world.chance(0.1)) {
      // It may still apply.
      request.catch(() => undefined);
      throw new Error('no answer');
    }
    const isDone = await request;
    await receive();
    return isDone;
  }

  const read = () => receive().then(() => world.record);
  return changeRecord({ read, replace, pause: () => world.pause(500, node.clock, signal) }, change);
}
