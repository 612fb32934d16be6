import { peerPort } from '../../../../src/local-cluster/state/state.ts';
import type { YearEvent } from '../event.ts';

export const newAddresses: YearEvent = {
  name: 'a new router gives all nodes new addresses',
  manual: 'nodes.md: Change IP addresses; nodes.md: On every node: `systemctl stop kontiki`',
  happen: async (owner) => {
    await Promise.all(owner.nodes.map((node) => node.stop()));
    const old = owner.nodes.map(({ config }) => config.nodeIp);
    // Stays within the local cluster's subnet; the next occurrence moves them back.
    for (const node of owner.nodes) await node.move(node.number + (old.includes('10.77.0.1') ? 100 : 0));
    for (const node of owner.nodes) node.options = ['--join', `${owner.another(node).config.nodeIp}:${peerPort}`];
    await Promise.all(owner.nodes.map((node) => node.start()));
    for (const node of owner.nodes) {
      await owner.lab.eventually('the new addresses in kontiki member list', async () => {
        const members = await node.kontiki(['member', 'list']);
        return old.some((address) => members.includes(`${address}:`)) ? undefined : true;
      });
      node.options = [];
    }
    return `${old[0]} is ${owner.nodes[0]?.config.nodeIp} now`;
  },
};
