/** What most parts use of this node: its Node object, its Events and its resources. */

import { exhaustedSetting } from '../../host/linux/file-systems/inotify.ts';
import { abortable } from '../../lib/async/deferred.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Node } from '../../machinery/kinds/types.ts';
import { setKernelDefaults } from '../capacity/kernel-defaults.ts';
import { allocatableOf } from '../node-status/node-object.ts';
import { NodeStatusUpdater } from '../node-status/node-status-updater.ts';
import { Ledger } from '../pod-facts/ledger.ts';
import { Objects } from '../pod-facts/objects.ts';
import { ExitWatch } from '../pods/containers/linux/exit-watch.ts';
import { kubeletVersion } from '../version.ts';
import type { ContainerParts } from './containers.ts';
import type { AgentContext } from './context.ts';

export type NodeContext = AgentContext & { containers: ContainerParts } & ReturnType<typeof nodePart>;

export function nodePart(context: AgentContext & { containers: ContainerParts }) {
  const { options, hostInfo, client, events, notice, clock, random, logger, signal, onStart, defer } = context;

  // `nodeStatusPart` starts it. Its stop waits for changes to the pod network, which must not delay the stop of pod workers.
  const statusUpdater = new NodeStatusUpdater({ ...context, kubeletVersion });
  defer(() => statusUpdater.stop());
  const nodeKnown = (signal: AbortSignal) => abortable(statusUpdater.known, signal);

  /** Objects from a list lack their kind, which events need. */
  const nodeForEvents = (): Node => ({ apiVersion: 'v1', kind: 'Node', metadata: statusUpdater.node.metadata });
  const warn = (reason: string, message: string) => events.record(nodeForEvents(), 'Warning', reason, message);
  /** Writes to the log, and records an event once the Node exists. */
  const warnNode = (reason: string, message: string) => {
    logger.warn({}, message);
    const emit = () => warn(reason, message);
    nodeKnown(signal).then(emit, () => undefined);
  };
  if (notice) onStart(() => warnNode('RuntimeNotChanged', notice));

  return {
    statusUpdater,
    node: () => statusUpdater.node,
    /** The node resources that pods have reserved. */
    ledger: new Ledger(allocatableOf(hostInfo, options.systemReserved)),
    /** The ConfigMaps and Secrets that pods and Ingresses refer to. */
    objects: new Objects({ client, clock, random, logger, signal }),
    nodeKnown,
    warn,
    warnNode,
  };
}

export function containerCheckPart({ containerCheck, statusUpdater, warnNode, signal, runInBackground }: NodeContext): void {
  const onFailure = (message: string) => warnNode('ContainersCannotStart', message);
  const onChange = () => statusUpdater.refresh();

  if (containerCheck) runInBackground(() => containerCheck.run({ onFailure, onChange }, signal));
}

export function kernelDefaultsPart({ ownsKernel, statusUpdater, logger }: NodeContext): void {
  // The sysctls of conntrack exist once the pod network's rules have loaded its module.
  if (ownsKernel) void statusUpdater.networkStarted.then(() => setKernelDefaults(logger));
}

export function exitWatchPart({ containers, statusUpdater, warnNode, clock, onStart, defer }: NodeContext) {
  const exits = new ExitWatch(clock);
  const onLost = (error: unknown) => warnNode('ExitWatchLost', exitWatchLost(error));

  onStart(() => containers.watchExits(exits, onLost, () => statusUpdater.refresh()));
  defer(() => exits.stop());
  return { exits };
}

function exitWatchLost(error: unknown): string {
  const setting = exhaustedSetting(error);
  const why = setting ? `root has reached the limit ${setting}; raise it with sysctl` : errorMessage(error);
  return `Container exits are detected late, and OOM kills may be reported as ordinary errors: ${why}`;
}
