import type { YearEvent } from '../event.ts';

export const lostQuorum: YearEvent = {
  name: 'a flood: all nodes but one seem to be lost, and are dry again weeks later',
  manual: 'lost-quorum.md: Recover from quorum loss',
  happen: async (owner, survivor) => {
    const lost = owner.nodes.filter((node) => node !== survivor);
    await Promise.all(lost.map((node) => node.switchOff()));
    await survivor.stop();
    await survivor.kontiki(['quorum', 'recover', '--yes']);
    await survivor.start();
    for (const node of lost) {
      await node.kontiki(['reset', '--yes']);
      await node.join(await survivor.kontiki(['member', 'add']));
    }
    return undefined;
  },
};
