/** Makes the daemon's parts that bring new versions to the machines. */
import type { Api } from '../../api/types.ts';
import { OwnProgram } from '../../data-dir/own-program.ts';
import { daemonClock } from '../../lib/aligned-clock.ts';
import type { MemberRecord } from '../../records/cluster-records.ts';
import { followRecords } from '../../records/followed-records.ts';
import { putOwnFacts } from '../../records/member-record.ts';
import { orderIn, upgradeKey } from '../../records/upgrade-record.ts';
import type { ClusterStore } from '../../store/types.ts';
import type { DaemonContext } from '../context.ts';
import type { HealthTable } from '../membership/health-table.ts';
import { ClusterRelay } from '../membership/workers/cluster-relay.ts';
import { KeptFiles } from './kept-files.ts';
import { UpgradeTask } from './leader-part.ts';
import { fetchMs, MachineUpgrade, type MachineUpgradeOptions } from './machine-part.ts';
import { upgradeRoutes } from './orders.ts';

type Context = Pick<DaemonContext, 'identity' | 'host' | 'paths' | 'clock' | 'logger'>;

/** Any machine's part. `files`: what this machine has itself. */
export function machineUpgrade(
  { identity, host, paths, clock, logger }: Context,
  options: Pick<MachineUpgradeOptions, 'order' | 'tell' | 'restart'>,
  files?: KeptFiles,
): MachineUpgrade {
  return new MachineUpgrade({
    ...options,
    id: identity.id,
    async read(holder, file, signal) {
      if (files && holder === identity.id) return files.read(file.sha256, file.from, signal);
      const bounded = AbortSignal.any([signal, AbortSignal.timeout(fetchMs)]);
      return new ClusterRelay({ host, paths }, holder).stream('POST /upgrade/file', file, bounded);
    },
    program: new OwnProgram(),
    clock,
    logger: logger.child({ part: 'upgrade' }),
  });
}

interface Cluster {
  store: ClusterStore;
  api: Api;
  health: HealthTable;
  /** What this machine says about itself. */
  self: MemberRecord;
  onReplaced: () => void;
}

/** Those of a machine that holds the state. */
export function memberUpgrade(context: DaemonContext, { store, api, health, self, onReplaced }: Cluster) {
  const { identity, paths, clock, logger } = context;
  const ownId = identity.id;
  const files = new KeptFiles(paths.upgrade, clock);
  const tell: MachineUpgradeOptions['tell'] = async (program, signal) => {
    self.program = program;
    await putOwnFacts(store, self, signal);
  };
  const order: MachineUpgradeOptions['order'] = async (signal) => {
    await store.barrier(signal);
    return orderIn(store);
  };
  const own = machineUpgrade(context, { order, tell, restart: onReplaced }, files);
  let unfollow = () => {};
  return {
    routes: upgradeRoutes({ ownId, store, files }),
    leaderPart: () =>
      new UpgradeTask({ store, api, health, ownId, clock: daemonClock(process.pid), logger: logger.child({ part: 'upgrade' }) }),
    start() {
      unfollow = followRecords(store.local, [upgradeKey], () => own.now());
      own.start();
    },
    async stop() {
      unfollow();
      await own.stop();
    },
  };
}
