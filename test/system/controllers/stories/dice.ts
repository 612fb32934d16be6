/** A story's seeded choices. They never depend on a cluster's state, so a name always gives the same story. */
import { type Random, seededRandom } from '../../../../src/lib/random.ts';
import type { Story } from '../story.ts';

export type Step = () => Promise<void>;
export type Family = (story: Story, dice: Dice) => Promise<void>;

const failoverChance = 0.12;

export class Dice {
  readonly #random: Random;

  constructor(seed: number) {
    this.#random = seededRandom(seed);
  }

  float(): number {
    return this.#random.float();
  }

  /** Both bounds are included. */
  int(min: number, max: number): number {
    return min + this.#random.int(max - min + 1);
  }

  pick<const T extends unknown[]>(...choices: T): T[number] {
    return choices[this.#random.int(choices.length)];
  }

  maybe<T>(value: T, chance = 0.4): T | undefined {
    return this.float() < chance ? value : undefined;
  }

  /** Takes `count` of these steps. The leader changes at some of them. */
  async play(story: Story, count: number, ...steps: Step[]): Promise<void> {
    for (let taken = 0; taken < count; taken++) {
      if (this.float() < failoverChance) story.failover(this.pick('before', 'during'));
      await this.pick(...steps)();
    }
  }
}

/** What happens to pods. Most of it is progress. */
export function podSteps(story: Story, dice: Dice): Step[] {
  const progress = [() => story.ready(), () => story.reap()];
  return [
    ...progress,
    ...progress,
    () => story.pods('ready', /Pending|Unready/, dice.float()),
    () => story.pods(dice.pick('unready', 'unready', 'delete', 'evict', 1), /./, dice.float()),
  ];
}
