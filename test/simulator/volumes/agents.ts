/** What the nodes' agents do: they begin terms and serve them, correct the record, and remove replicas that it no longer lists. */

import { abortable } from '../../../src/lib/async/deferred.ts';
import { errorCode } from '../../../src/lib/errors.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { type ReplicaRecord, replicaNodesOf } from '../../../src/machinery/volumes/replica-record.ts';
import { isAbandoned, isAsRecorded, planStart, planUnlisted } from '../../../src/storage/replication/agent/start-plan.ts';
import type { ReplicaState } from '../../../src/storage/replication/protocol/history.ts';
import type { ReplicaChannel } from '../../../src/storage/replication/protocol/replica-link.ts';
import { Writer } from '../../../src/storage/replication/writer/writer.ts';
import type { Audit, Term } from './audit.ts';
import { Clients } from './clients.ts';
import { connect } from './network.ts';
import type { Node, Process } from './node.ts';
import { apiLatencyMs, requestChange } from './record-client.ts';
import type { World } from './world.ts';

export class Agents {
  readonly #world: World;
  readonly #audit: Audit;

  constructor(world: World, audit: Audit) {
    this.#world = world;
    this.#audit = audit;
  }

  async run(): Promise<void> {
    await Promise.all([this.#schedule(), ...this.#world.nodes.map((node) => this.#reconcile(node))]);
  }

  async #reconcile(node: Node): Promise<void> {
    const world = this.#world;
    for (;;) {
      await world.pause(3_000, node.clock);
      if (!node.isIdle) continue;
      const { record } = world;
      const { name, state } = node;
      if (record.writer === name) world.apply({ type: 'end', term: record.term, equal: false });
      else if (record.current.includes(name) && !isAsRecorded(state, record))
        world.apply({ type: 'lose', node: name, at: world.isoTime });

      if (!state || replicaNodesOf(record).includes(name)) continue;
      const { step } = planUnlisted(state, record, this.#queryStates(node, record.current));
      if (step !== 'wait') this.#remove(node, { isKept: step === 'orphan' });
    }
  }

  /** The replica states of the nodes that `requester` reaches. */
  #queryStates(requester: Node, names: readonly string[]): Map<string, ReplicaState | undefined> {
    const requests = names.map((name) => this.#world.node(name));
    const reached = requests.filter((node) => node === requester || (requester.isReachable && node.isReachable));
    return new Map(reached.map(({ name, state }) => [name, state]));
  }

  /** Sets a replica aside, or deletes it. Its process stops entirely. */
  #remove(node: Node, { isKept }: { isKept: boolean }): void {
    node.stop();
    if (isKept) this.#audit.onOrphaned(node);
    node.disk.wipe();
    node.start();
  }

  /** Runs clients on a node that may write, as long as no other node does. */
  async #schedule(): Promise<void> {
    const world = this.#world;
    for (;;) {
      await world.pause(400);
      const node = world.node(world.record.writer ?? world.pick(world.record.current));
      const { process } = node;
      if (!process || process.writer || node.clock.isFrozen) continue;

      process.isStarting = true;
      // A node's pending disk requests never complete after a crash.
      await abortable(this.#startTerm(node, process), process.ended.signal).catch((error) => {
        if (!process.ended.signal.aborted && errorCode(error) !== 'ENOSPC') throw error;
      });
      process.isStarting = false;
    }
  }

  async #startTerm(node: Node, process: Process): Promise<void> {
    const record = await this.#begin(node, process.ended.signal);
    if (!record) return;
    const { decisions } = this.#audit;
    try {
      await process.follower.takeOver(record);
    } catch (error) {
      const isOutdated = errorCode(error) === 'Volume' && this.#audit.hasRollback;
      if (errorCode(error) !== 'EIO' && !isOutdated) throw error;
      return this.#world.apply({ type: 'end', term: record.term, equal: false });
    }

    this.#world.outcome.terms++;
    const term = this.#audit.beginTerm(node, record, decisions);
    void this.#serve(term, process, this.#writerOf(term, process, record));
  }

  /** Reconciles the record with the disks. Returns the record in which this node's term has begun, if one has. */
  async #begin(node: Node, signal: AbortSignal): Promise<ReplicaRecord | undefined> {
    const world = this.#world;
    const before = world.record;
    await world.pause(20, node.clock, signal);
    const next = planStart(before, node.name, this.#queryStates(node, replicaNodesOf(before)), world.isoTime);
    await world.pause(apiLatencyMs(world), node.clock, signal);
    if (next.step === 'wait' || world.record !== before || node.isCutOff) return undefined;

    const { change } = next;
    if (!this.#audit.hasRollback && (change.type === 'diverge' || change.type === 'reconcile'))
      world.fail(`${change.type} without a restore`);
    if (change.type === 'diverge') world.outcome.conflicts++;
    if (change.type === 'reconcile' && change.newest !== node.name) world.outcome.corrections++;
    world.apply(change);
    return next.step === 'begin' ? world.record : undefined;
  }

  #writerOf(term: Term, process: Process, record: ReplicaRecord): Writer {
    const world = this.#world;
    const { node } = term;
    return new Writer({
      nodeName: node.name,
      replica: node.disk,
      record,
      timeline: `${node.name}-${world.outcome.terms}`,
      resyncs: process.resyncs,
      markEveryMs: 2_000,
      clock: node.clock,
      bootClock: node.clock,
      logger: silentLogger,
      hasQuorum: () => world.pause(world.chance(0.1) ? 8_000 : 0, node.clock).then(() => node.isReachable),
      onLease: (untilMs) => this.#audit.onLease(term, untilMs),
      change: (change) => requestChange(world, node, change, process.ended.signal),
      connect: (name, stopped) => this.#connect(node, world.node(name), stopped),
    });
  }

  async #serve(term: Term, process: Process, writer: Writer): Promise<void> {
    const world = this.#world;
    const clients = new Clients(world, this.#audit, term, writer);
    process.writer = writer;
    process.clients = clients;
    world.later(20_000, () => clients.stop());

    try {
      await clients.run(process.ended.signal);
      await writer.close();
    } catch (error) {
      if (!writer.isStopped && errorCode(error) !== 'ENOSPC') world.fail(error as Error);
      if (writer.hasFailed && term.node.disk.isHung) world.outcome.hangFailovers++;
    }

    writer.stop();
    // Others may change the replica only after that.
    await writer.settled();
    delete process.writer;
  }

  async #connect(from: Node, to: Node, signal: AbortSignal): Promise<ReplicaChannel> {
    const world = this.#world;
    await world.pause(20, to.clock, signal);
    if (to.isIdle && to.state && isAbandoned(to.name, to.state, world.record)) this.#remove(to, { isKept: true });
    const { process } = to;
    // A node that is still writing has not learned that its term is over.
    if (!process || process.writer || world.isPartitioned(from.name, to.name)) throw new Error(`${to.name} cannot be reached`);

    const [ours, theirs] = connect(world, from, to);
    process.follower.follow(theirs).catch((error) => {
      if (!process.ended.signal.aborted) world.fail(error);
    });
    return ours;
  }
}
