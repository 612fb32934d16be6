/** A machine that is killed or paused: how fast it is found dead, and alive again. */
import { readFileSync } from 'node:fs';
import * as assert from 'uvu/assert';
import { nodes } from '../../../src/machinery/resources.ts';
import type { Lab } from '../../support/lab.ts';

interface Verdict {
  to: string;
  silenceMs: number;
  monotonicMs: number;
  time: string;
}

/** The figures for the last lines of the tests: how fast the machine is decides them too, so nothing is asserted. */
export const figures: string[] = [];

export class Absence {
  readonly peer: number;
  readonly #lab: Lab;
  readonly #how: 'kill' | 'pause';
  readonly #others: number[];
  /** The ends of the others' logs before it. */
  readonly #offsets: Map<number, number>;
  readonly #startedMs = Date.now();
  #doneMs = 0;
  /** The one that leads while it is away. */
  #leader = 0;

  private constructor(lab: Lab, how: 'kill' | 'pause', peer: number) {
    this.#lab = lab;
    this.#how = how;
    this.peer = peer;
    this.#others = [1, 2, 3].filter((other) => other !== peer);
    this.#offsets = new Map(this.#others.map((other) => [other, this.#logOf(other).length]));
  }

  static async begin(lab: Lab, how: 'kill' | 'pause', peer: number): Promise<Absence> {
    const absence = new Absence(lab, how, peer);
    await lab.dev(how, String(peer));
    absence.#doneMs = Date.now();
    return absence;
  }

  /** Resolves when the leader of that time has found it dead, and its node is not ready. */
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
    figures.push(`${this.#how} of ${name}, leader peer-${leader}: ${took}`);
    // As the leader's own monotonic clock has it: no longer silent than it takes, whatever the load of this machine.
    assert.ok(dead.silenceMs > 1_500 && dead.monotonicMs > 0);
    await this.#lab.eventually('a node that is not ready', async () => {
      const { status } = await this.#lab.ask((client) => client.get(nodes, name), leader);
      const ready = status?.conditions?.find(({ type }) => type === 'Ready');
      return (ready && ready.status !== 'True') || undefined;
    });
  }

  /** Tests call this when it was started or resumed. Resolves when it has been found alive, and is ready. */
  async isOver(): Promise<void> {
    await this.#lab.eventually('life', async () => this.#verdicts().some(({ to }) => to === 'alive') || undefined);
    await this.#lab.ok(['wait', '--for=condition=Ready', `node/peer-${this.peer}`, '--timeout=180s']);
  }

  #logOf(peer: number): string {
    return readFileSync(this.#lab.state.peers[peer - 1]!.logFile, 'utf8');
  }

  /** What the leader has said of machines since then. */
  #verdicts(): Verdict[] {
    const lines = this.#logOf(this.#leader).slice(this.#offsets.get(this.#leader)).split('\n');
    return lines.filter((line) => line.includes('the verdict on a machine changed')).map((line) => JSON.parse(line) as Verdict);
  }
}
