import type { YearEvent } from '../event.ts';
import type { Node } from '../node.ts';
import type { Owner } from '../owner.ts';

export const removedNode: YearEvent = {
  name: 'a node is sold, and later a new one comes under its name',
  manual: 'nodes.md: Remove a node',
  happen: async (owner, victim) => {
    const another = owner.another(victim);
    const volumes = await owner.volumesOf(victim);
    for (const { namespace, claim } of volumes) {
      const target = await nodeWithout(owner, namespace);
      await another.kontiki(['volume', 'move', claim, '--to', target.name, '-n', namespace]);
    }

    await another.kontiki(['member', 'remove', victim.name]);
    await victim.stop();
    await victim.kontiki(['reset', '--delete-volumes', '--yes']);
    await victim.join(await another.kontiki(['member', 'add']));
    return `${volumes.length} volumes moved away`;
  },
};

/** A node with no volume of the namespace. Redis' pods have anti-affinity, so one whose volume is beside another's stays Pending. */
async function nodeWithout(owner: Owner, namespace: string): Promise<Node> {
  for (const node of owner.nodes) {
    const volumes = await owner.volumesOf(node);
    if (!volumes.some((volume) => volume.namespace === namespace)) return node;
  }
  throw new Error(`every node has a volume of ${namespace}`);
}
