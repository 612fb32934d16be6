/** Known faults that the month meets. They are printed, and fail it only with `--strict`. A release needs this list empty. */
import type { Mismatch } from './oracle/comparison.ts';

export interface WaitingFault {
  name: string;
  covers(mismatch: Mismatch, step: string): boolean;
}

const requestCodes = ['backend-errors', 'backend-timeout', 'backend-unreachable', 'backend-protocol'];
const falseAlarmOf = ({ type, verdict }: Mismatch) => (type === 'false-alarm' ? verdict : undefined);

export const waitingFaults: readonly WaitingFault[] = [
  {
    // Logged errors and a restart make a working pod "possibly failing" for ten minutes.
    name: 'why-doubts-healthy-workloads',
    covers: (mismatch) => {
      const verdict = falseAlarmOf(mismatch);
      return verdict?.view === 'why' && verdict.says === 'suspect';
    },
  },
  {
    // Failed requests count for ten minutes, even if all later ones succeed.
    name: 'failed-requests-outlast-the-outage',
    covers: (mismatch) => {
      const codes = falseAlarmOf(mismatch)?.codes ?? [];
      return codes.length > 0 && codes.every((code) => requestCodes.includes(code));
    },
  },
];
