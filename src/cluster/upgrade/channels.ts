/** The transports behind UpgradeChannel. They differ by role, and must stay compatible with the previous release. */
import { type Clock, timeoutSignal } from '../../lib/time/clock.ts';
import type { MemberRecord, ProgramFacts } from '../../records/cluster-records.ts';
import { putOwnFacts } from '../../records/member-record.ts';
import type { MemberUpdate } from '../../rpc/messages/membership.ts';
import type { UpgradeSpec } from '../../rpc/messages/upgrade.ts';
import type { RpcClient } from '../../rpc/table.ts';
import type { ClusterStore } from '../../store/types.ts';
import { records } from '../part.ts';
import type { Binaries } from './linux/binary-store.ts';
import type { UpgradeChannel } from './node.ts';
import { orderIn, upgradeRecord } from './record.ts';

const witnessPollMs = 10_000;
const witnessTimeoutMs = 10_000;

/** Without a peer: any control-plane node. */
type Remote = (peer?: string) => RpcClient;

const downloadFrom =
  (remote: Remote): UpgradeChannel['download'] =>
  (holder, file, signal) =>
    remote(holder).stream('POST /upgrade/file', file, signal);

/** A control-plane node reads and writes its own store. */
export function storeChannel(store: ClusterStore, self: MemberRecord, files: Binaries, remote: Remote): UpgradeChannel {
  return {
    async order(_facts, signal) {
      await store.barrier(signal);
      return orderIn(store);
    },
    report(facts, signal) {
      self.program = facts;
      return putOwnFacts(store, self, signal);
    },
    download: async (holder, file, signal) =>
      holder === self.id ? files.read(file.sha256, file.from, signal) : downloadFrom(remote)(holder, file, signal),
    watch: [records(store.local, upgradeRecord.key)],
  };
}

/** A worker gets the upgrade spec with each update of the member feed. */
export function feedChannel(
  updates: (listener: (update: MemberUpdate) => void) => void,
  self: MemberRecord,
  remote: Remote,
): UpgradeChannel {
  let order: UpgradeSpec | undefined;
  let onChange = () => {};
  updates((update) => {
    order = update.upgrade;
    onChange();
  });
  return {
    order: async () => order,
    report(facts, signal) {
      self.program = facts;
      return remote().call('POST /cluster/record', { record: self }, signal);
    },
    download: downloadFrom(remote),
    watch: [
      (listener) => {
        onChange = listener;
        return () => (onChange = () => {});
      },
    ],
  };
}

/** A witness polls. One call reports its binary and returns the upgrade spec. */
export function pollingChannel(remote: Remote, clock: Clock): UpgradeChannel {
  const exchange = async (program: ProgramFacts, signal: AbortSignal) =>
    (await remote().call('POST /cluster/program', { program }, timeoutSignal(clock, witnessTimeoutMs, signal))).order;
  let isRegistered = false;
  return {
    async register(facts, signal) {
      if (!isRegistered) await exchange(facts(), signal);
      isRegistered = true;
    },
    order: exchange,
    report: exchange,
    download: downloadFrom(remote),
    intervalMs: witnessPollMs,
  };
}
