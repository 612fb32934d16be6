/** What the leader and an operator do to the record. No node is fenced on failover, so the protocol alone protects the data. */

import { delay } from '../../../src/lib/time/clock.ts';
import { changedReplicaRecord, isOnHold, replicaNodesOf } from '../../../src/machinery/volumes/replica-record.ts';
import type { Audit } from './audit.ts';
import type { World } from './world.ts';

const tickMs = 200;
const failoverMs = 3_000;

export class Leader {
  readonly #world: World;
  readonly #audit: Audit;
  /** How long the writer has been unreachable. */
  #lostMs = 0;
  #move: { from: string; to: string } | undefined;

  constructor(world: World, audit: Audit) {
    this.#world = world;
    this.#audit = audit;
  }

  get isMoving(): boolean {
    return this.#move !== undefined;
  }

  async run(): Promise<void> {
    for (;;) {
      await delay(this.#world.clock, tickMs);
      this.#endLostTerm();
      this.#giveUpWaiting();
      if (isOnHold(this.#world.record)) continue;
      if (this.#move) this.#continueMove(this.#move);
      else this.#placeReplicas();
    }
  }

  /** `kontiki volume move`: replaces the writer's replica with a new one, if a node is free. */
  move(): void {
    const { record, nodes } = this.#world;
    const free = nodes.find(({ name }) => !replicaNodesOf(record).includes(name));
    if (!free || isOnHold(record)) return;
    this.#move = { from: record.current[0]!, to: free.name };
    this.#world.apply({ type: 'place', node: free.name, at: this.#world.isoTime });
  }

  /** `kontiki volume resolve` or `accept-loss`. */
  decide(type: 'choose' | 'accept-loss', node: string): void {
    const next = changedReplicaRecord(this.#world.record, { type, node, at: this.#world.isoTime });
    if (!next) return;
    this.#audit.onChosen(this.#world.node(node));
    this.#world.commit(next);
  }

  #endLostTerm(): void {
    const world = this.#world;
    const { writer, term } = world.record;
    const node = writer === undefined ? undefined : world.node(writer);
    // What agents do when the writer could not report its failure.
    if (node?.isReachable && node.process?.writer?.hasFailed) world.apply({ type: 'fail', term });

    this.#lostMs = node && !node.isReachable ? this.#lostMs + tickMs : 0;
    if (this.#lostMs > failoverMs) world.apply({ type: 'end', term, equal: false });
  }

  /** An operator who does not want to wait. */
  #giveUpWaiting(): void {
    const world = this.#world;
    const { current, behind, conflict, unverified } = world.record;
    const isThere = (name: string) => world.node(name).process !== undefined && world.node(name).isUsable;

    if (conflict) {
      if (world.chance(0.2)) this.decide('choose', world.pick(Object.keys(conflict)));
    } else if (!current.some(isThere)) {
      if (world.chance(0.1)) for (const name of Object.keys(behind).filter(isThere)) this.decide('accept-loss', name);
    } else if (unverified && world.chance(0.01)) this.decide('choose', current.find(isThere)!);
  }

  #continueMove({ from, to }: { from: string; to: string }): void {
    const world = this.#world;
    const { writer, current, behind } = world.record;
    if (behind[to]) return;
    if (current.includes(to) && writer === from) {
      world.node(from).process?.clients?.stop();
      return;
    }

    this.#move = undefined;
    if (!current.includes(to)) return;
    world.apply({ type: 'drop', node: from });
    world.outcome.moves++;
  }

  #placeReplicas(): void {
    const world = this.#world;
    const holders = replicaNodesOf(world.record);
    if (!world.chance(world.isHealing && holders.length < 2 ? 0.5 : 0.02)) return;

    const { name } = world.pick(world.nodes);
    if (!holders.includes(name)) world.apply({ type: 'place', node: name, at: world.isoTime });
    else if (holders.length > 2) world.apply({ type: 'drop', node: name });
  }
}
