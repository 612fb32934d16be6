/** Recovers a cluster that has lost its other nodes: one node continues alone from the most up-to-date log. */

import { join, resolve } from 'node:path';
import { type NodeConfig, pathsOf } from '../../../../config/config.ts';
import type { Identity } from '../../../../data-dir/identity.ts';
import { readIdentity } from '../../../../data-dir/identity.ts';
import { linuxFiles, linuxHost } from '../../../../host/linux/index.ts';
import { NodeError } from '../../../../lib/node-error.ts';
import { removeScratchSync } from '../../../../lib/removal.ts';
import { type Clock, systemClock } from '../../../../lib/time/clock.ts';
import { readImage, Store, type StoreImage } from '../../../../store/index.ts';
import { reachableMembers } from '../../../membership/reachable.ts';
import { type Inspected, planRecovery, type RecoveryPlan } from '../recovery-plan.ts';
import type { Freshness } from '../restored-volumes.ts';
import { inspectDir } from './inspection.ts';
import { becomeSingleMember, type EncryptedValuesOptions, newIdentity, type SingleMember } from './single-member.ts';
import { withStaging } from './staging.ts';

type Reachable = Awaited<ReturnType<typeof reachableMembers>>;

const applyBatch = 256;

export type Progress = <T>(what: string, work: Promise<T>) => Promise<T>;
/** Reports no progress. */
export const silently: Progress = (_what, work) => work;

export interface RecoverOptions {
  config: NodeConfig;
  /** The data directories of other peers, for example from their disks. */
  from: readonly string[];
  /** Called once before `confirm`, even when nothing can be recovered, to show what was found. */
  onInspected(inspected: readonly Inspected[]): void;
  /** `alive` are members that still respond, although the recovery would exclude them. Returning false changes nothing. */
  confirm(plan: RecoveryPlan, alive: Reachable): Promise<boolean>;
  /** Wraps a long step, and returns its result. */
  progress?: Progress;
  encrypted?: EncryptedValuesOptions;
  clock?: Clock;
}

/** Undefined when it was not confirmed. Throws RecoveryError, or NodeError 'AlreadyRunning' while the daemon runs. */
export function recover(options: RecoverOptions): Promise<SingleMember | undefined> {
  return withStaging(options.config.dataDir, (staging) => recoverIn(staging, options));
}

async function recoverIn(staging: string, options: RecoverOptions): Promise<SingleMember | undefined> {
  const { config, from, onInspected, confirm, progress = silently, clock = systemClock } = options;
  const { keyFiles, discard } = options.encrypted ?? { keyFiles: [], discard: false };
  const identity = await identityOf(config);
  // A node that never was a member has no data of its own: it uses the other peers' disks.
  const dirs = [...new Set([...(identity.member ? [config.dataDir] : []), ...from.map((dir) => resolve(dir))])];
  const scratch = join(staging, 'inspected');
  const inspected: Inspected[] = [];
  for (const [number, dir] of dirs.entries())
    inspected.push(await progress(`reading ${dir}`, inspectDir(dir, join(scratch, String(number)))));
  onInspected(inspected);
  const plan = planRecovery(inspected);
  const others = plan.best.found.members.filter(({ id }) => id !== identity.id);
  const probing = reachableMembers(linuxHost().network, others);
  const alive = await progress('checking whether the other members are still reachable', probing);
  if (!(await confirm(plan, alive))) return undefined;
  const encrypted = { keyFiles: [...keyFiles, ...from.map((dir) => pathsOf(resolve(dir)).clusterKey)], discard };
  const goOn = async () => {
    const image = await imageOf(plan);
    removeScratchSync(scratch);
    const freshness = freshnessOf(plan);
    return becomeSingleMember({ config, identity, image, freshness, term: plan.term, staging, clock, encrypted });
  };
  return progress('bootstrapping a cluster from this Raft log', goOn());
}

function freshnessOf({ complete, best: { nodeName } }: RecoveryPlan): Freshness {
  if (complete) return { type: 'complete' };
  return nodeName === undefined ? { type: 'snapshot' } : { type: 'minority', node: nodeName };
}

async function identityOf({ dataDir, nodeName }: NodeConfig): Promise<Identity> {
  const identity = readIdentity(linuxFiles, pathsOf(dataDir)) ?? (await newIdentity(nodeName));
  if (identity.nodeName === nodeName) return identity;
  throw new NodeError('InvalidConfig', `${dataDir} belongs to node ${identity.nodeName}, but nodeName is ${nodeName}`);
}

/** The state after applying the whole best log. */
async function imageOf({ best, state: { found: state } }: RecoveryPlan): Promise<StoreImage> {
  await using store = await Store.open({ dir: state.storeDir });
  const entries = best.found.log.entries.filter(({ index }) => index > state.applied.index);
  for (let from = 0; from < entries.length; from += applyBatch) {
    store.apply(entries.slice(from, from + applyBatch));
    await store.settled();
  }
  return await readImage(store.snapshot().chunks);
}
