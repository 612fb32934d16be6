/** Notes the UID of each pod's namespace while both exist, so that a later namespace of the same name gets none of its logs. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { tolerating } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { type Clock, timeoutSignal } from '../../lib/time/clock.ts';
import type { Client } from '../../machinery/client/client.ts';
import { namespaces, pods } from '../../machinery/resources/resources.ts';
import { type PodRecord, podPaths } from '../pod-facts/record.ts';

/** `sync` tries again. */
const lookupTimeoutMs = 10_000;

export interface NamespaceUidsOptions {
  dataDir: string;
  client: Client;
  clock: Clock;
  logger: Logger;
  signal: AbortSignal;
}

type Subject = Pick<PodRecord, 'pod' | 'static'>;

export class NamespaceUids {
  readonly #options: NamespaceUidsOptions;
  readonly #pending = new Map<string, Subject>();

  constructor(options: NamespaceUidsOptions) {
    this.#options = options;
  }

  /** Never rejects. */
  async add(record: Subject): Promise<void> {
    const uid = record.pod.metadata.uid!;
    if (this.#pending.has(uid)) return;
    this.#pending.set(uid, record);
    await this.#lookUp(record);
  }

  async sync(): Promise<void> {
    await Promise.all([...this.#pending.values()].map((record) => this.#lookUp(record)));
  }

  /** For a pod that still has its directory. Undefined if the lookup fails. */
  async of(record: Subject): Promise<string | undefined> {
    const uid = record.pod.metadata.uid!;
    if (this.#pending.has(uid)) await this.#lookUp(record);
    return this.#read(uid);
  }

  /** Ends the lookups for a deleted pod. Undefined if none has succeeded. */
  take(podUid: string): string | undefined {
    this.#pending.delete(podUid);
    return this.#read(podUid);
  }

  #fileOf(podUid: string): string {
    return join(podPaths(this.#options.dataDir, podUid).dir, 'namespace.uid');
  }

  #read(podUid: string): string | undefined {
    return tolerating(['ENOENT'], () => readFileSync(this.#fileOf(podUid), 'utf8')) || undefined;
  }

  async #lookUp(record: Subject): Promise<void> {
    const uid = record.pod.metadata.uid!;
    try {
      const found = this.#read(uid) ? undefined : await this.#request(record);
      if (found && this.#pending.has(uid)) writeFileSync(this.#fileOf(uid), found);
      this.#pending.delete(uid);
    } catch (error) {
      this.#options.logger.debug({ error, uid }, "failed to look up a pod's namespace; retrying");
    }
  }

  async #request({ pod: { metadata }, static: isStatic }: Subject): Promise<string | undefined> {
    const { client, clock } = this.#options;
    const signal = timeoutSignal(clock, lookupTimeoutMs, this.#options.signal);
    const namespace = await client.get(namespaces, metadata.namespace!, { signal });
    if (isStatic) return namespace.metadata.uid;

    // A node that was partitioned may still run pods of an earlier namespace. If the pod exists now, that was its namespace.
    const present = await client.get(pods, metadata.name, { namespace: metadata.namespace!, signal });
    return present.metadata.uid === metadata.uid ? namespace.metadata.uid : undefined;
  }
}
