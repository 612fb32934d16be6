/** Measures how fast a killed node is declared dead, and alive again. */
import * as assert from 'uvu/assert';
import { nodes } from '../../../src/machinery/resources/resources.ts';
import type { Lab } from '../../support/lab.ts';
import type { LogLine } from '../../support/log-lines.ts';

interface Verdict extends LogLine {
  to: string;
  silenceMs: number;
  monotonicMs: number;
  time: string;
}

/** Timings printed after the tests. They depend on the host's speed, so they are not asserted. */
export const figures: string[] = [];

export class NodeOutage {
  readonly peer: number;
  readonly #lab: Lab;
  readonly #others: number[];
  /** How many verdicts each other peer had logged before. */
  readonly #offsets: Map<number, number>;
  readonly #startedMs = Date.now();
  #doneMs = 0;
  /** The leader during the outage. */
  #leader = 0;

  private constructor(lab: Lab, peer: number) {
    this.#lab = lab;
    this.peer = peer;
    this.#others = [1, 2, 3].filter((other) => other !== peer);
    this.#offsets = new Map(this.#others.map((other) => [other, lab.logged(other, 'LivenessChanged').length]));
  }

  static async begin(lab: Lab, peer: number): Promise<NodeOutage> {
    const absence = new NodeOutage(lab, peer);
    await lab.dev('kill', String(peer));
    absence.#doneMs = Date.now();
    return absence;
  }

  /** Resolves when the current leader has declared it dead, and its Node is not ready. */
  async isFound(): Promise<void> {
    const name = `peer-${this.peer}`;
    const leader = await this.#lab.eventually('a leader among the others', async () => {
      const peers = await this.#lab.status();
      return this.#others.find((other) => peers[other - 1]?.role === 'leader' && peers[other - 1]?.alive);
    });
    this.#leader = leader;
    const dead = await this.#lab.eventually('the verdict', async () => this.#verdicts().find(({ to }) => to === 'dead'));
    const atMs = Date.parse(dead.time);
    const took = `dead ${atMs - this.#doneMs} to ${atMs - this.#startedMs} ms later, silence ${Math.round(dead.silenceMs)} ms`;
    figures.push(`kill of ${name}, leader peer-${leader}: ${took}`);
    // The silence is measured on the leader's own monotonic clock, so this holds under any host load.
    assert.ok(dead.silenceMs > 1_500 && dead.monotonicMs > 0);
    await this.#lab.eventually('a node that is not ready', async () => {
      const { status } = await this.#lab.request((client) => client.get(nodes, name), leader);
      const ready = status?.conditions?.find(({ type }) => type === 'Ready');
      return (ready && ready.status !== 'True') || undefined;
    });
  }

  /** Call after the node was started. Resolves when it is declared alive and is ready. */
  async isOver(): Promise<void> {
    await this.#lab.eventually('life', async () => this.#verdicts().some(({ to }) => to === 'alive') || undefined);
    await this.#lab.ok(['wait', '--for=condition=Ready', `node/peer-${this.peer}`, '--timeout=180s']);
  }

  /** The leader's verdicts since then. */
  #verdicts(): Verdict[] {
    return this.#lab.logged(this.#leader, 'LivenessChanged').slice(this.#offsets.get(this.#leader)) as Verdict[];
  }
}
