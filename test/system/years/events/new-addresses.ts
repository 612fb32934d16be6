import { peerPort } from '../../../../src/cli/lab-state/state.ts';
import type { YearEvent } from '../event.ts';

export const newAddresses: YearEvent = {
  name: 'a new router gives all machines new addresses',
  manual: 'nodes.md: Change IP addresses; nodes.md: On every node: `systemctl stop kontiki`',
  happen: async (owner) => {
    await Promise.all(owner.machines.map((machine) => machine.stop()));
    const old = owner.machines.map(({ config }) => config.nodeIp);
    // Within the network of local clusters; the next time they go back.
    for (const machine of owner.machines) await machine.move(machine.number + (old.includes('10.77.0.1') ? 100 : 0));
    for (const machine of owner.machines) machine.options = ['--join', `${owner.another(machine).config.nodeIp}:${peerPort}`];
    await Promise.all(owner.machines.map((machine) => machine.start()));
    for (const machine of owner.machines) {
      await owner.lab.eventually('the new addresses in kontiki member list', async () => {
        const members = await machine.kontiki(['member', 'list']);
        return old.some((address) => members.includes(`${address}:`)) ? undefined : true;
      });
      machine.options = [];
    }
    return `${old[0]} is ${owner.machines[0]?.config.nodeIp} now`;
  },
};
