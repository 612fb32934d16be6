/** Rolling upgrades: the leader selects one node at a time, and that node replaces its own binary. */

import { objectOf } from '../../api/objects/stored-objects.ts';
import type { Api } from '../../api/types.ts';
import type { NodeConfig } from '../../config/config.ts';
import type { ClusterSettings } from '../../machinery/kinds/types.ts';
import type { NodeHealth } from '../../machinery/nodes/node-health.ts';
import type { MemberRecord } from '../../records/cluster-records.ts';
import { settingsObjectKey } from '../../records/settings-object.ts';
import type { RpcClient } from '../../rpc/table.ts';
import type { ClusterStore } from '../../store/types.ts';
import type { PartContext, Task } from '../part.ts';
import { upgradeHandlers } from './calls.ts';
import { feedChannel, storeChannel } from './channels.ts';
import { UpgradeReconciler } from './leader.ts';
import type { Binaries } from './linux/binary-store.ts';
import type { SpaceProblem } from './linux/node-space.ts';
import type { Program } from './linux/own-program.ts';
import { NodeUpgrade, type NodeUpgradeOptions, type UpgradeChannel } from './node.ts';

export { upgradeReport } from './calls.ts';
export { previousRefusal } from './rollback-check.ts';

export interface UpgradePlatform {
  openProgram(): Program;
  openBinaries(directory: string, spaceProblem?: SpaceProblem): Binaries;
  /** Missing where nodes have no disk. */
  spaceProblemOf?(config: NodeConfig): SpaceProblem;
}

interface Node extends PartContext, UpgradePlatform {
  self: MemberRecord;
  agent: { tryPod(): Promise<string | undefined> };
  remote(peer?: string): RpcClient;
}

function nodeUpgrade(node: Node, channel: UpgradeChannel, settings?: NodeUpgradeOptions['settings']): Task {
  return new NodeUpgrade({
    id: node.identity.id,
    program: node.openProgram(),
    channel,
    settings,
    spaceProblem: node.spaceProblemOf?.(node.config),
    tryPod: () => node.agent.tryPod(),
    restart: node.onReplaced,
    clock: node.clock,
    logger: node.logger.child({ part: 'upgrade' }),
  });
}

export function upgradePart(node: Node & { encryption: { store: ClusterStore }; api: Api; health: NodeHealth }) {
  const { api, health, host, clock } = node;
  const [store, ownId, logger] = [node.encryption.store, node.identity.id, node.logger.child({ part: 'upgrade' })];
  const files = node.openBinaries(node.paths.upgrade, node.spaceProblemOf?.(node.config));
  node.whileLeading(() => [new UpgradeReconciler({ store, api, health, ownId, clock: host.alignedClock, logger })]);

  const isDead = (nodeName: string) => health.get(nodeName)?.verdict === 'dead';
  const settings = () => {
    const record = store.get(settingsObjectKey);
    return record && (objectOf(record) as ClusterSettings).spec;
  };
  return {
    upgrade: nodeUpgrade(node, storeChannel(store, node.self, files, node.remote), settings),
    handlers: upgradeHandlers({ ownId, store, files, isDead, clock, random: host.random }),
  };
}

export function workerUpgradePart(node: Node & { updates: Parameters<typeof feedChannel>[0] }) {
  return { upgrade: nodeUpgrade(node, feedChannel(node.updates, node.self, node.remote)) };
}

/** Starts last: its start confirms that this version works. */
export function startUpgradePart({ upgrade, run }: PartContext & { upgrade: Task }): void {
  run(upgrade);
}
