/** The parts that hold a control-plane node's replica of the state. */

import type { DaemonContext } from '../cluster/context.ts';
import { HealthTable, noteDamage, plannedRestartOf } from '../cluster/membership/index.ts';
import type { PartContext } from '../cluster/part.ts';
import type { Encryption } from '../cluster/state/encryption.ts';
import { DecisionJournal, StateReplica, watchDiskSpace } from '../cluster/state/index.ts';
import type { DiskSpace } from '../data-dir/disk-space.ts';
import { errorMessage } from '../lib/errors.ts';
import { commonPeerOptions } from '../peer/peer-options.ts';
import type { PeerRunner } from '../peer/peer-protocol.ts';
import type { Store, StoreOptions } from '../store/index.ts';

export interface StateNeeds {
  openStore(context: DaemonContext, options: StoreOptions): Promise<Store>;
  thread: PeerRunner;
  local: Store;
  health: HealthTable;
  state: StateReplica;
  disk: DiskSpace;
}

type Node<Needs extends keyof StateNeeds> = PartContext & Pick<StateNeeds, Needs>;

export async function storePart(node: Node<'openStore'>) {
  const local = await node.openStore(node, {
    onFailure: (error) => node.onFatal(error.cause ? `${error.message}: ${errorMessage(error.cause)}` : error.message),
  });
  return {
    local,
    health: new HealthTable((nodeName, lastIncarnation) => plannedRestartOf(local, nodeName, node.clock, lastIncarnation)),
  };
}

export function replicaPart(node: Node<'local' | 'health' | 'thread'>) {
  const { config, identity, paths, local, health, thread, host, logger } = node;
  const common = commonPeerOptions(config, identity, paths);
  const state = new StateReplica({
    local,
    peer: { ...common, raftDir: paths.raft, forgotten: identity.forgotten, durable: local.durable() },
    thread,
    onHealth: (views) => health.update(views),
    async onFatal(message, code) {
      try {
        if (code === 'LogSetBack') await noteDamage(host, paths, identity, message);
      } finally {
        node.onFatal(message);
      }
    },
    host,
    logger,
  });
  node.defer(() => state.close());
  return { state, peer: state.peer };
}

export function diskPressurePart({ disk, state, host, logger, run }: Node<'disk' | 'state'>): void {
  run(watchDiskSpace(disk, { peer: state.peer, clock: host.alignedClock, logger }));
}

/** Waits until the replica is trusted. A damaged one is repaired first. */
export function stateCheckPart({ state }: Node<'state'>): Promise<void> {
  return state.check();
}

export function journalPart({ encryption, clock, logger }: PartContext & { encryption: Pick<Encryption, 'store'> }) {
  return { journal: new DecisionJournal({ store: encryption.store, clock, logger }) };
}
