/** Composes the node's container runtime, Node object and images. */
import { abortable } from '../../lib/deferred.ts';
import type { Node } from '../../machinery/types.ts';
import { diskUsage, ImageCollector } from '../images/image-collector.ts';
import { NodeKeeper } from '../node-status/node-keeper.ts';
import { allocatableOf } from '../node-status/node-object.ts';
import { Ledger } from '../pod-facts/ledger.ts';
import { kubeletVersion } from '../version.ts';
import type { Basis } from './agent-parts.ts';
import { composeContainers } from './containers.ts';

export type MachineParts = ReturnType<typeof composeMachine>;

export function composeMachine(basis: Basis) {
  const { options, machine, images, events, clock, logger, signal } = basis;
  const containers = composeContainers(basis);
  const keeper = new NodeKeeper({ ...basis, containers, kubeletVersion });
  /** Objects from a list lack their kind, which events need. */
  const nodeForEvents = (): Node => ({ apiVersion: 'v1', kind: 'Node', metadata: keeper.node.metadata });
  const warn = (reason: string, message: string) => events.record(nodeForEvents(), 'Warning', reason, message);
  /** Writes to the log, and records an event once the Node exists. */
  const tellPeople = (reason: string, message: string) => {
    logger.warn({}, message);
    const tell = () => warn(reason, message);
    abortable(keeper.known, signal).then(tell, () => undefined);
  };
  const imageCollector =
    options.imageGarbage &&
    new ImageCollector({
      images,
      policy: options.imageGarbage,
      disk: basis.disk ?? (() => diskUsage(options.dataDir)),
      warn,
      onRemoved: () => keeper.refresh(),
      clock,
      logger,
    });
  return {
    containers,
    keeper,
    node: () => keeper.node,
    /** The node resources that pods have reserved. */
    ledger: new Ledger(allocatableOf(machine, options.systemReserved)),
    imageCollector,
    warn,
    tellPeople,
  };
}
