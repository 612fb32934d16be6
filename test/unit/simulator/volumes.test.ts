/** Runs in which the simulator found faults of volumes. */
import '../../simulator/kernel/index.ts';
import { test } from 'uvu';
import { passes } from './passes.ts';

test("the writer's file is deleted just before the other replica is dropped: that one is kept, and the loss is reported", () =>
  passes({
    seed: 116,
    nodes: 3,
    steps: [
      [0, 'volume: create', 104845],
      [3860, 'volume: lost file', 304238],
      [5599, 'volume: set replicas', 607914],
    ],
  }));

test.run();
