/**
 * What the cluster knows of its backups: who makes them, whose turn it is, and the last one. It is in the replicated state, so that one machine
 * at a time makes them whoever leads, and a machine that is cut off makes none and removes none.
 */

import { isDeepStrictEqual } from 'node:util';
import { backupKeyOf } from '../../api/backup-key.ts';
import { decodeJson } from '../../lib/bytes.ts';
import { membersIn } from '../../records/recorded-members.ts';
import type { BackupNews, LastBackup, Maker, Turn } from '../../rpc/messages/backup.ts';
import type { ClusterStore, StoreReader } from '../../store/types.ts';

/** The calls of a machine that makes backups. Workers make them through another machine. */
export interface BackupBook {
  read(signal: AbortSignal): Promise<BackupNews>;
  /** False when the turn is not `from` any more. Undefined: nobody's. */
  moveTurn(change: { from?: Turn; to?: Turn }, signal: AbortSignal): Promise<boolean>;
  /** The machine makes no backups if `maker` is left out. */
  setMaker(change: { nodeName: string; maker?: Maker }, signal: AbortSignal): Promise<void>;
  setLast(last: LastBackup, signal: AbortSignal): Promise<void>;
}

const turnKey = '/kontiki/backups/turn';
const lastKey = '/kontiki/backups/last';
const makersPrefix = '/kontiki/backups/makers/';

/** What is known of the backups, by this machine's copy of the state. */
export function backupNews(store: StoreReader): BackupNews {
  const [turn, last, key] = [store.get(turnKey), store.get(lastKey), backupKeyOf(store)];
  const members = new Set(membersIn(store).map(({ nodeName }) => nodeName));
  const makers = store.list(makersPrefix).records.map((record) => decodeJson<Maker>(record.value));
  return {
    // That of a machine which was removed stays behind.
    makers: makers.filter(({ nodeName }) => members.has(nodeName)),
    ...(turn ? { turn: decodeJson<Turn>(turn.value) } : {}),
    ...(last ? { last: decodeJson<LastBackup>(last.value) } : {}),
    ...(key ? { key } : {}),
  };
}

export class StoredBackupBook implements BackupBook {
  readonly #store: ClusterStore;
  readonly #onProblem: (maker: Maker) => void;

  constructor(store: ClusterStore, onProblem: (maker: Maker) => void = () => undefined) {
    this.#store = store;
    this.#onProblem = onProblem;
  }

  async read(signal: AbortSignal): Promise<BackupNews> {
    await this.#store.barrier(signal);
    return backupNews(this.#store);
  }

  async moveTurn({ from, to }: { from?: Turn; to?: Turn }, signal: AbortSignal): Promise<boolean> {
    await this.#store.barrier(signal);
    const record = this.#store.get(turnKey);
    if (!isDeepStrictEqual(record && decodeJson<Turn>(record.value), from)) return false;
    const operation = to ? { type: 'put' as const, key: turnKey, value: encode(to) } : { type: 'delete' as const, key: turnKey };
    const conditions = [{ key: turnKey, modRevision: record?.modRevision ?? 0 }];
    return (await this.#store.write({ conditions, operations: [operation] }, signal)).ok;
  }

  async setMaker({ nodeName, maker }: { nodeName: string; maker?: Maker }, signal: AbortSignal): Promise<void> {
    const key = makersPrefix + nodeName;
    if (!maker && !this.#store.get(key)) return;
    const operation = maker ? { type: 'put' as const, key, value: encode(maker) } : { type: 'delete' as const, key };
    await this.#store.write({ conditions: [], operations: [operation] }, signal);
    if (maker?.problem) this.#onProblem(maker);
  }

  async setLast(last: LastBackup, signal: AbortSignal): Promise<void> {
    await this.#store.write({ conditions: [], operations: [{ type: 'put', key: lastKey, value: encode(last) }] }, signal);
  }
}

const encode = (value: object) => Buffer.from(JSON.stringify(value));
