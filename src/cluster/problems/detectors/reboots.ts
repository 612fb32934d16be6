/** Reboots that have stopped or make no progress, and nodes that the window cannot reboot. */

import type { Problem } from '../../../machinery/diagnosis/problems.ts';
import { hostFactsOf, hostRecords, type RebootRecord, rebootRecord } from '../../reboot-record.ts';
import type { Detector } from '../detector.ts';

/** Longer than the timeouts of a turn. */
const stalledAfterMs = 60 * 60_000;

const common = { severity: 'warning', about: 'the cluster' } as const;

export const rebootDetector: Detector = {
  name: 'reboots',
  area: 'settings',
  resources: [],
  detect({ node: { store, health } }) {
    const needy = [...hostRecords.byId(store).keys()].flatMap((name): Problem[] => {
      const { needsReboot, refusal } = hostFactsOf(store, health, name) ?? {};
      if (!needsReboot || !refusal) return [];
      const cause = `${name} needs a reboot, but cannot reboot its host: ${refusal}`;
      const fix = 'fix the cause, or reboot it by hand';
      return [{ ...common, id: `settings/reboot of ${name}`, name: 'RebootNeeded', cause, fix, afterMs: 0 }];
    });
    return [...problemsOf(rebootRecord.get(store)), ...needy];
  },
};

function problemsOf(record: RebootRecord | undefined): Problem[] {
  if (!record || record.endedMs !== undefined) return [];
  const { failure, waitingFor, done } = record;

  if (failure) {
    const cause = `${failure.node} has stopped the reboots: ${failure.cause}`;
    const fix = 'repair it, then run: kontiki member reboot --resume';
    return [{ ...common, id: 'settings/stopped reboots', name: 'RebootFailed', cause, fix, afterMs: 0 }];
  }
  if (record.request === 'pause' && !record.turn) {
    const cause = 'the reboots are paused, which also holds up upgrades';
    const fix = 'kontiki member reboot --resume, or --cancel';
    return [{ ...common, id: 'settings/paused reboots', name: 'RebootPaused', cause, fix }];
  }
  if (!waitingFor) return [];
  const id = `settings/stalled reboots ${done.length}`;
  const fix = 'fix the cause, or run: kontiki member reboot --cancel';
  return [{ ...common, id, name: 'RebootStalled', cause: `the reboots wait: ${waitingFor}`, fix, afterMs: stalledAfterMs }];
}
