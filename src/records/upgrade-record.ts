/** An upgrade of the cluster, as the leader works on it: one machine at a time has its turn. See docs/adr/0041-upgrades.md. */
import { decodeJson } from '../lib/bytes.ts';
import type { Operation, StoreReader } from '../store/types.ts';
import type { Architecture, ProgramFacts } from './cluster-records.ts';

/** One file with a program. */
export interface ProgramFile {
  build: string;
  sha256: string;
  bytes: number;
}

/** Why the machines go back: what a machine has told, or what the leader has seen of it. */
export type Trouble = Omit<NonNullable<ProgramFacts['failed']>, 'order' | 'what'> & {
  machine: string;
  /** 'late': it did not change in time. 'unready': its node is not ready since. 'pods': some that were ready are not, or have started again. */
  what: NonNullable<ProgramFacts['failed']>['what'] | 'late' | 'unready' | 'pods';
};

export interface UpgradeRecord {
  /** Names this order. */
  id: string;
  version: string;
  files: Partial<Record<Architecture, ProgramFile>>;
  /** The peer that has the files. */
  holder: string;
  /** Where the machines go: to the new program, or back to the one that each had before. */
  to: 'new' | 'old';
  paused?: true;
  /** The peer that changes now. */
  turn?: string;
  /** Pods of that machine that were ready before, by uid, with the number of their restarts. */
  before?: Record<string, number>;
  /** Peers that have got their turn. Those that are back leave it. */
  changed: string[];
  trouble?: Trouble;
  /** The end, in wall time. */
  endedMs?: number;
}

/** What each machine has to know of it. */
export type UpgradeOrder = Omit<UpgradeRecord, 'before' | 'trouble' | 'paused' | 'endedMs'>;

export const upgradeKey = '/kontiki/upgrade';

export const putUpgrade = (record: UpgradeRecord): Operation => ({
  type: 'put',
  key: upgradeKey,
  value: Buffer.from(JSON.stringify(record)),
});

/** The latest one, also when it has ended. */
export function upgradeIn(store: Pick<StoreReader, 'get'>): { record: UpgradeRecord; modRevision: number } | undefined {
  const found = store.get(upgradeKey);
  return found && { record: decodeJson<UpgradeRecord>(found.value), modRevision: found.modRevision };
}

export function orderIn(store: Pick<StoreReader, 'get'>): UpgradeOrder | undefined {
  const found = upgradeIn(store);
  if (!found) return undefined;
  const { before: _before, trouble: _trouble, paused: _paused, endedMs: _ended, ...order } = found.record;
  return order;
}
