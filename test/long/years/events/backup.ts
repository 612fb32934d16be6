import type { YearEvent } from '../event.ts';

export const backup: YearEvent = {
  name: 'everything is saved',
  manual: 'backups.md: Back up by hand',
  happen: async (owner, on) => {
    const { saved, volumes } = await owner.save(on);
    return `${saved}, and ${volumes} volumes`;
  },
};
