/** Objects that a controller skips because it hung or crashed on them. */
import { KeyQuarantine } from '../../../controllers/key-quarantine.ts';
import { timeoutSignal } from '../../../lib/time/clock.ts';
import type { Problem } from '../../../machinery/diagnosis/problems.ts';
import type { Detector } from '../detector.ts';
import { quarantineMs } from '../quarantine-record.ts';

/** After this time the check is unknown. */
const timeoutMs = 1_000;

export const controllerDetector: Detector = {
  name: 'controllers',
  area: 'settings',
  resources: [],
  async detect({ node }) {
    const keys = node.quarantinedKeys();
    const quarantine = new KeyQuarantine(keys, node.api.client(), node.clock);

    const problems: Problem[] = [];
    for (const { loop, key, untilMs } of keys) {
      // The record outlives a change of its object.
      if ((await quarantine.waitMs(loop, key, timeoutSignal(node.clock, timeoutMs))) === 0) continue;

      problems.push({
        id: `settings/skipped/${loop}/${key}`,
        name: 'ObjectSkipped',
        severity: 'warning',
        about: loop,
        cause: `${loop} hung or crashed on ${key}, and skips it for an hour`,
        fix: 'fix or delete the object; after any change, the controller retries',
        sinceMs: untilMs - quarantineMs,
        afterMs: 0,
      });
    }
    return problems;
  },
};
