/** Composes what add-ons see of the node's files. */
import type { DiskShares } from '../../machinery/nodes/disk-shares.ts';
import type { CsiParts } from '../../storage/index.ts';
import { NodeLayout } from '../layout/node-layout.ts';
import type { NodeContext } from './node.ts';

export interface LayoutParts {
  layout: NodeLayout;
}

export function layoutPart(context: NodeContext & CsiParts & { diskShares(capacity: number): DiskShares }): LayoutParts {
  const { dataDir, nodeName, hostDirs } = context.options;
  const trashThreshold = (capacity: number) => context.diskShares(capacity).trash;
  const layout = new NodeLayout({ ...context, trashThreshold, dataDir, nodeName, hostDirs });
  context.run(layout);
  return { layout };
}
