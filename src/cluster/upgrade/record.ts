/** The latest rolling upgrade. See docs/adr/0041-upgrades.md. */

import { upgradeCodec } from '../../machinery/codecs.ts';
import type { UpgradeProblem } from '../../machinery/nodes/upgrade-report.ts';
import { jsonWithKeys, TypedRecord } from '../../records/record.ts';
import type { UpgradeSpec } from '../../rpc/messages/upgrade.ts';
import type { StoreReader } from '../../store/types.ts';
import { upgradeKey } from '../turns.ts';

export interface UpgradeRecord extends UpgradeSpec {
  paused?: true;
  /** The restart counts, by UID, of the pods that were ready on the node before its turn. */
  before?: Record<string, number>;
  /** The cause of an automatic rollback. */
  failure?: UpgradeProblem;
  /** Wall time. The record stays after the end. */
  endedMs?: number;
}

export const upgradeRecord = new TypedRecord<UpgradeRecord>(upgradeKey, jsonWithKeys(upgradeCodec));

export function orderIn(store: Pick<StoreReader, 'get'>): UpgradeSpec | undefined {
  const record = upgradeRecord.get(store);
  if (!record) return undefined;
  const { before: _before, failure: _failure, paused: _paused, endedMs: _ended, ...order } = record;
  return order;
}
