import { fillDisk, freeDisk } from '../../../../src/local-cluster/disk.ts';
import type { YearEvent } from '../event.ts';

const fullMs = 30_000;

export const fullDisk: YearEvent = {
  name: "somebody's films fill a disk, and are deleted when it is noticed",
  manual: 'recovery.md: the disk of … is full',
  happen: async (_owner, victim) => {
    fillDisk(victim.peer);
    try {
      await new Promise((resolve) => setTimeout(resolve, fullMs));
    } finally {
      freeDisk(victim.peer);
    }
    return undefined;
  },
};
