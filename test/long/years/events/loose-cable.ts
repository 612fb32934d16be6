import { LabNetwork } from '../../../../src/local-cluster/network.ts';
import type { YearEvent } from '../event.ts';

const looseMs = 30_000;

export const looseCable: YearEvent = {
  name: 'somebody trips over a network cable',
  manual: 'nothing to do',
  happen: async (owner, victim) => {
    const network = new LabNetwork(owner.lab.state.id);
    await network.cut(
      [victim.number],
      owner.nodes.map(({ number }) => number),
    );
    await new Promise((resolve) => setTimeout(resolve, looseMs));
    await network.heal();
    return undefined;
  },
};
