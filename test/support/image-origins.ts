/** Registries for image sharing between a lab's nodes, and where an image came from. */
import { busyboxImage, writeImageArchive } from '../../scripts/image-archive.ts';
import { bridgeAddress, LabNetwork } from '../../src/local-cluster/network.ts';
import type { Event } from '../../src/machinery/kinds/types.ts';
import { events } from '../../src/machinery/resources/resources.ts';
import type { Lab } from './lab.ts';
import { type LabRegistry, startRegistry } from './registry.ts';

/** A registry address that every node of the lab reaches. The nodes must be configured to use plain HTTP for it. */
export const sharedHost = `${bridgeAddress}:5000`;

export function imageOrigins(lab: Lab) {
  return {
    start(host: string, dir: string, accounts?: string): Promise<LabRegistry> {
      const { bridgeFile: netnsFile } = new LabNetwork(lab.state.id);
      return startRegistry(lab, { netnsFile, dir: `${lab.dir}/${dir}`, host, ...(accounts && { accounts }) });
    },
    async push(registry: LabRegistry, name: string, credentials?: string): Promise<void> {
      const archive = `${lab.dir}/shared.tar`;
      writeImageArchive(archive, busyboxImage('shared:1', { files: { name: { text: name } } }));
      await registry.push(archive, name, credentials);
    },
    /** An Event appears shortly after what it reports. */
    reportsOrigin: (pods: string, origin: RegExp): Promise<true> =>
      lab.eventually(`${origin} about ${pods}`, async () => {
        const { items } = await lab.request((client) =>
          client.list(events, { namespace: 'default', fieldSelector: 'reason=Pulled' }),
        );
        const isWanted = ({ involvedObject, message = '' }: Event) =>
          involvedObject.name?.startsWith(pods) === true && origin.test(message);
        return items.some(isWanted) ? true : undefined;
      }),
  };
}
