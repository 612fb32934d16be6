/** Rolling upgrades: the leader selects one node at a time, and that node replaces its own binary. */
import type { Api } from '../../api/types.ts';
import type { NodeHealth } from '../../machinery/node-health.ts';
import type { MemberRecord } from '../../records/cluster-records.ts';
import type { RpcClient } from '../../rpc/table.ts';
import type { ClusterStore } from '../../store/types.ts';
import type { PartContext, Task } from '../part.ts';
import { upgradeHandlers } from './calls.ts';
import { feedChannel, storeChannel } from './channels.ts';
import { UpgradeReconciler } from './leader.ts';
import type { Binaries } from './linux/binary-store.ts';
import type { Program } from './linux/own-program.ts';
import { NodeUpgrade, type UpgradeChannel } from './node.ts';

export { upgradeReport } from './calls.ts';

export interface UpgradePlatform {
  openProgram(): Program;
  openBinaries(directory: string): Binaries;
}

type Node = PartContext & UpgradePlatform & { self: MemberRecord; remote(peer?: string): RpcClient };

function nodeUpgrade({ identity: { id }, openProgram, onReplaced: restart, clock, logger }: Node, channel: UpgradeChannel): Task {
  return new NodeUpgrade({ id, program: openProgram(), channel, restart, clock, logger: logger.child({ part: 'upgrade' }) });
}

export function upgradePart(node: Node & { state: { cluster: ClusterStore }; api: Api; health: NodeHealth }) {
  const { api, health, host } = node;
  const [store, ownId, logger] = [node.state.cluster, node.identity.id, node.logger.child({ part: 'upgrade' })];
  const files = node.openBinaries(node.paths.upgrade);
  node.whileLeading(() => [new UpgradeReconciler({ store, api, health, ownId, clock: host.alignedClock, logger })]);
  return {
    upgrade: nodeUpgrade(node, storeChannel(store, node.self, files, node.remote)),
    handlers: upgradeHandlers({ ownId, store, files, random: host.random }),
  };
}

export function workerUpgradePart(node: Node & { updates: Parameters<typeof feedChannel>[0] }) {
  return { upgrade: nodeUpgrade(node, feedChannel(node.updates, node.self, node.remote)) };
}

/** Starts last: its start confirms that this version works. */
export function startUpgradePart({ upgrade, run }: PartContext & { upgrade: Task }): void {
  run(upgrade);
}
