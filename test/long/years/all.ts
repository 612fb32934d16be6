import type { YearEvent } from './event.ts';
import { allLost } from './events/all-lost.ts';
import { backup } from './events/backup.ts';
import { deadNode } from './events/dead-node.ts';
import { fullDisk } from './events/full-disk.ts';
import { looseCable } from './events/loose-cable.ts';
import { lostQuorum } from './events/lost-quorum.ts';
import { newAddresses } from './events/new-addresses.ts';
import { newHostName } from './events/new-host-name.ts';
import { oldImage } from './events/old-image.ts';
import { powerFailure } from './events/power-failure.ts';
import { removedNode } from './events/removed-node.ts';
import { resetByMistake } from './events/reset-by-mistake.ts';
import { slowDisk } from './events/slow-disk.ts';
import { swappedDisks } from './events/swapped-disks.ts';
import { wipedDisk } from './events/wiped-disk.ts';
import { wrongClock } from './events/wrong-clock.ts';

export { backup };

/** The events, by their command-line names. */
export const events: Readonly<Record<string, YearEvent>> = {
  backup,
  'power-failure': powerFailure,
  'loose-cable': looseCable,
  'dead-node': deadNode,
  'full-disk': fullDisk,
  'old-image': oldImage,
  'slow-disk': slowDisk,
  'swapped-disks': swappedDisks,
  'wiped-disk': wipedDisk,
  'wrong-clock': wrongClock,
  'new-addresses': newAddresses,
  'new-host-name': newHostName,
  'removed-node': removedNode,
  'reset-by-mistake': resetByMistake,
  'lost-quorum': lostQuorum,
  'all-lost': allLost,
};
