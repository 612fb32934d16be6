/** Shuffle sharding: each flow uses a few of many queues, so two flows rarely share all of them. Pure. */
import { createHash } from 'node:crypto';

/** `size` distinct indexes below `queues`, deterministic per flow. */
export function handOf(flow: string, queues: number, size: number): number[] {
  let rest = createHash('sha256').update(flow).digest().readBigUInt64LE();
  const hand: number[] = [];
  for (let left = queues; hand.length < size; left--) {
    // The index among the queues not yet in the hand.
    let queue = Number(rest % BigInt(left));
    rest /= BigInt(left);
    for (const taken of hand.toSorted((a, b) => a - b)) if (queue >= taken) queue++;
    hand.push(queue);
  }
  return hand;
}
