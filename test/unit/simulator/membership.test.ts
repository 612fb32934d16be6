/** Shrunk runs that found faults in how nodes join and leave. */
import '../../simulator/kernel/index.ts';
import { test } from 'uvu';
import { passes } from './passes.ts';

test('a witness that lost its data rejoins, although its service still has --join', () =>
  passes({ seed: 1, nodes: 2, witness: true, steps: [[0, 'lost disk', 2]] }));

test.run();
