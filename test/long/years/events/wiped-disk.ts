import type { YearEvent } from '../event.ts';

export const wipedDisk: YearEvent = {
  name: 'a data directory is deleted',
  manual: 'recovery.md: data directory was wiped; lost-volumes.md: Lost volumes',
  needsBackup: true,
  happen: async (owner, victim) => {
    await victim.switchOff();
    victim.wipe();
    await victim.start();
    return owner.replaceVolumes(victim);
  },
};
