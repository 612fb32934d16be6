/** The audit record's writers and reader on one in-memory store. */

import type { AuditEntry, AuditRecord } from '../../../../src/api/audit/entries.ts';
import { AuditWriter } from '../../../../src/cluster/audit/node.ts';
import { auditReader } from '../../../../src/cluster/audit/reader.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import type { Clock } from '../../../../src/lib/time/clock.ts';
import { type MemberRecord, memberRecords } from '../../../../src/records/cluster-records.ts';
import type { ClusterStore } from '../../../../src/store/types.ts';

export class AuditNodes {
  readonly writers = new Map<string, AuditWriter>();
  readonly files = new Map<string, string>();
  readonly read: AuditRecord['read'];
  readonly #incarnations = new Map<string, number>();
  readonly #store: ClusterStore;
  readonly #clock: Clock;

  constructor(store: ClusterStore, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
    const flush = (id: string, signal: AbortSignal) => this.writers.get(id)?.flush(signal) ?? Promise.reject(new Error('down'));
    this.read = auditReader({ store, clock, flush });
  }

  /** A member that records nothing until it starts. */
  async addMember(id: string): Promise<void> {
    await memberRecords.at(id).write(this.#store, { id, nodeName: id } as MemberRecord);
  }

  nextIncarnation(id: string): number {
    const incarnation = (this.#incarnations.get(id) ?? 0) + 1;
    this.#incarnations.set(id, incarnation);
    return incarnation;
  }

  async start(id: string, store = this.#store): Promise<AuditWriter> {
    await this.addMember(id);
    const writer = new AuditWriter({
      store,
      node: { id, nodeName: id, incarnation: this.nextIncarnation(id) },
      files: {
        read: (path) => this.files.get(path),
        write: (path, content) => void this.files.set(path, String(content)),
        remove: (path) => void this.files.delete(path),
      },
      handoverFile: id,
      clock: this.#clock,
      logger: silentLogger,
    });
    this.writers.set(id, writer);
    await writer.flush(new AbortController().signal);
    return writer;
  }

  /** For an API: the record of a cluster with one node. */
  async record(): Promise<AuditRecord & { stop(): Promise<void> }> {
    const writer = await this.start('one');
    return { add: (entry) => writer.add(entry), read: this.read, stop: () => writer.stop() };
  }
}

export function secretRead(user: string, name: string, atMs: number, more: Partial<AuditEntry> = {}): AuditEntry {
  const object = { verb: 'get', resource: 'secrets', namespace: 'shop', namespaceUid: 'u', name };
  return { action: 'secret-read', user, ...object, firstMs: atMs, lastMs: atMs, count: 1, ...more };
}
