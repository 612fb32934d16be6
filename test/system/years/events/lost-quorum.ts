import type { YearEvent } from '../event.ts';

export const lostQuorum: YearEvent = {
  name: 'a flood: all machines but one seem to be lost, and are dry again weeks later',
  manual: 'recovery.md: Recover from quorum loss',
  happen: async (owner, survivor) => {
    const lost = owner.machines.filter((machine) => machine !== survivor);
    await Promise.all(lost.map((machine) => machine.switchOff()));
    await survivor.stop();
    await survivor.kontiki(['quorum', 'recover', '--yes']);
    await survivor.start();
    for (const machine of lost) {
      await machine.kontiki(['reset', '--yes']);
      await machine.join(await survivor.kontiki(['member', 'add']));
    }
    return undefined;
  },
};
