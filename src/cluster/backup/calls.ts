/** Workers read and write the backup records through a control-plane node. */

import { isDeepStrictEqual } from 'node:util';
import * as shape from '../../lib/files/shape.ts';
import { NodeError } from '../../lib/node-error.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { BackupInventory, BackupRecordRequest, ImageReport } from '../../rpc/messages/backup.ts';
import type { Handlers, RpcClient } from '../../rpc/table.ts';
import { leaseExpiry } from './lease.ts';
import type { BackupRecords } from './record.ts';

export type ReadInventory = (signal: AbortSignal) => Promise<BackupInventory>;

type RecordRequest = Exclude<BackupRecordRequest, { name: 'inventory' }>;
type RecordResponse<Request extends RecordRequest> = Awaited<ReturnType<BackupRecords[Request['name']]>>;

export function remoteBackupRecords(relay: Pick<RpcClient, 'call'>): BackupRecords {
  const call = async <Request extends RecordRequest>(request: Request, signal: AbortSignal): Promise<RecordResponse<Request>> =>
    (await relay.call('POST /cluster/backups', request, signal)).answer as RecordResponse<Request>;
  return {
    read: (signal) => call({ name: 'read', argument: null }, signal),
    moveTurn: (argument, signal) => call({ name: 'moveTurn', argument }, signal),
    setMaker: (argument, signal) => call({ name: 'setMaker', argument }, signal),
    setImages: (argument, signal) => call({ name: 'setImages', argument }, signal),
    setLast: (argument, signal) => call({ name: 'setLast', argument }, signal),
  };
}

export function remoteInventory(relay: Pick<RpcClient, 'call'>, nodeName: string): ReadInventory {
  return async (signal) => {
    const request = { name: 'inventory', argument: { nodeName } } as const;
    return (await relay.call('POST /cluster/backups', request, signal)).answer as BackupInventory;
  };
}

/** One worker's invalid report would fail the backups of all nodes. */
function checkedReport(report: ImageReport): ImageReport {
  if (shape.list(shape.string)(report.ids, 'ids') !== undefined)
    throw new NodeError('MemberRefused', 'image IDs must be a list of strings');
  return report;
}

export function recordHandlers(
  records: BackupRecords,
  clock: Clock,
  inventory: ReadInventory,
): Handlers<'POST /cluster/backups'> {
  const hasExpired = leaseExpiry(clock);
  const read = async (signal: AbortSignal) => {
    const state = await records.read(signal);
    return { state, isExpired: state.turn !== undefined && hasExpired(state.turn) };
  };
  /** A worker is not trusted to wait for another node's lease: this node must have seen it expire too. */
  const moveTurn: BackupRecords['moveTurn'] = async ({ from, to }, signal) => {
    if (from && to && from.nodeName !== to.nodeName) {
      const { state, isExpired } = await read(signal);
      if (!isExpired || !isDeepStrictEqual(state.turn, from)) return false;
    }
    return records.moveTurn({ from, to }, signal);
  };
  return {
    'POST /cluster/backups': async ({ name, argument }, signal) => {
      if (name === 'read') return { answer: (await read(signal)).state };
      if (name === 'inventory') return { answer: await inventory(signal) };
      if (name === 'moveTurn') return { answer: await moveTurn(argument, signal) };
      if (name === 'setMaker') await records.setMaker(argument, signal);
      else if (name === 'setImages') await records.setImages(checkedReport(argument), signal);
      else if (name === 'setLast') await records.setLast(argument, signal);
      else throw new NodeError('MemberRefused', `unknown backup call ${name}`);
      return {};
    },
  };
}
