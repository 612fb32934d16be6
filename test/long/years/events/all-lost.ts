import { rmSync } from 'node:fs';
import type { YearEvent } from '../event.ts';

export const allLost: YearEvent = {
  name: 'a fire: all nodes are lost, and new ones are bought',
  manual: 'restore-state.md: Restore the cluster state; lost-volumes.md: Lost volumes',
  needsBackup: true,
  happen: async (owner, first) => {
    await Promise.all(owner.nodes.map((node) => node.switchOff()));
    for (const node of owner.nodes) {
      node.wipe();
      rmSync(node.config.noteFile, { force: true });
    }
    await first.kontiki(['backup', 'restore', owner.snapshot, '--cluster-key', owner.clusterKey, '--yes']);
    await first.start();
    for (const node of owner.nodes.filter((other) => other !== first)) {
      await node.join(await first.kontiki(['member', 'add']));
    }
    return owner.replaceVolumes(...owner.nodes);
  },
};
