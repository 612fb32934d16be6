/** Finds the nodes that an upgrade would give DiskPressure. */
import type { NodeConfig } from '../../config/config.ts';
import { defaultThresholds, evictionSettings } from '../../config/eviction-settings.ts';
import { forEachConcurrently } from '../../lib/async/promises.ts';
import { version, versionIn } from '../../lib/version.ts';
import { missingText, pressureBytes } from '../../machinery/nodes/upgrade-space.ts';
import * as r from '../../machinery/resources/resources.ts';
import type { Api } from '../client/api-access.ts';
import { diskOf } from '../client/node-disk.ts';
import type { BinarySize } from './binary-size.ts';

export interface SpaceShortage {
  node: string;
  /** How much to free. */
  bytes: number;
  /** The step that lacks the space. Only the node knows whether it unpacks onto that disk, and it stops by itself. */
  step: 'copy' | 'unpack';
}

const concurrencyMax = 16;

export const stopsUpgrade = ({ step }: SpaceShortage): boolean => step === 'copy';

export function shortageText(shortage: SpaceShortage): string {
  const verb = stopsUpgrade(shortage) ? 'would cause' : 'may stop, to avoid';
  return `the upgrade ${verb} DiskPressure on node ${shortage.node}: free ${missingText(shortage.bytes)} on its disk`;
}

/** `here`: the node on which this command runs, and has unpacked. Others are taken to have the default thresholds. */
export async function spaceShortages(api: Api, size: BinarySize, here: NodeConfig | undefined): Promise<SpaceShortage[]> {
  const shortages: SpaceShortage[] = [];

  await forEachConcurrently((await api.client.list(r.nodes)).items, concurrencyMax, async ({ metadata: { name }, status }) => {
    const release = versionIn(status?.nodeInfo?.kubeletVersion);
    if (release === undefined || release === version) return;
    const disk = await diskOf(api, name);
    // A node that is down must not stop the check. The binary checks that node's disk at its turn.
    if (!disk) return;

    const isHere = name === here?.nodeName;
    const thresholds = isHere ? evictionSettings(here.agent.eviction).thresholds : defaultThresholds;
    const spareBytes = disk.availableBytes - pressureBytes(disk.capacityBytes, thresholds);
    // It has other thresholds, or a pressure that the upgrade does not cause.
    if (spareBytes < 0) return;

    // One copy is installed, and any node may be the one that stores the upload.
    const copiedBytes = 2 * size.fileBytes;
    const bytes = copiedBytes + (isHere ? 0 : size.unpackedBytes) - spareBytes;
    if (bytes > 0) shortages.push({ node: name, bytes, step: copiedBytes > spareBytes ? 'copy' : 'unpack' });
  });

  return shortages.sort((a, b) => (a.node < b.node ? -1 : 1));
}
