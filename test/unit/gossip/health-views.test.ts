import * as assert from 'uvu/assert';
import { FailureDetector } from '../../../src/gossip/failure-detector.ts';
import { healthViews } from '../../../src/gossip/health-views.ts';
import { test } from '../../support/uvu.ts';

test("a node's own view has its incarnation, without which its reports would not count", () => {
  const own = { nodeName: 'one', incarnation: 3, agentReady: true, leaseMs: 0, diskLow: false, syncMs: 0 };
  const detector = new FailureDetector({ self: '1' });
  const [view] = healthViews({ own, self: '1', members: [], detector, fencedAtMs: () => undefined, nowMs: 0, wallMs: 0 });
  assert.is(view?.incarnation, 3);
});

test.run();
