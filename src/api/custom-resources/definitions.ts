/**
 * Keeps the kind table in sync with the CRDs in this peer's store. The watch delivers before the write or a barrier resolves, so
 * every peer serves the objects of an established CRD.
 */

import { hash } from 'node:crypto';
import type { Logger } from '../../lib/logging/logger.ts';
import { type CrashGuard, noCrashGuard } from '../../lib/process/crash-guard.ts';
import type { Clock, Timer } from '../../lib/time/clock.ts';
import { type CustomResourceDefinition, definitionGroup, isEstablished } from '../../machinery/custom/definition.ts';
import type { KindDefinition } from '../../machinery/resources/kind.ts';
import type { StoreReader, StoreRecord, Watch } from '../../store/types.ts';
import { followPrefix } from '../objects/follow-prefix.ts';
import { workOn } from '../objects/guarded-objects.ts';
import type { KindTable } from '../objects/kind-table.ts';
import { parseUnmanaged, parseValue } from '../objects/stored-objects.ts';
import type { ConversionClient } from './conversion.ts';
import { customKinds } from './custom-kind.ts';
import { compileRules } from './rules.ts';
import { StoredSchema } from './stored-schema.ts';

const prefix = `/registry/${definitionGroup}/customresourcedefinitions/`;
/** A schema is released after a whole interval without use. Its next use parses and compiles it again. */
export const releaseIntervalMs = 5 * 60_000;

interface DefinedKindsOptions {
  store: StoreReader;
  table: KindTable;
  logger: Logger;
  /** Without it, used schemas stay parsed, which suits a short-lived table. */
  clock?: Clock;
  conversion?: ConversionClient | undefined;
  crashGuard?: CrashGuard | undefined;
  /** Affects the order of the groups in discovery, and which invalid objects may be written. */
  isUnclaimed?: (definition: CustomResourceDefinition) => boolean;
}

interface Known {
  record: StoreRecord;
  schemas: StoredSchema[];
  kinds: KindDefinition[];
  group: string;
  /** A built-in CRD that has not been replaced. */
  unclaimed: boolean;
  /** A hash of the kinds' inputs, so that a change of conditions alone does not rebuild them. */
  made: string;
}

export class DefinedKinds {
  readonly #options: DefinedKindsOptions;
  /** Keyed by the CRD's store key. */
  readonly #known = new Map<string, Known>();
  readonly #watch: Watch;
  #timer: Timer | undefined;

  constructor(options: DefinedKindsOptions) {
    this.#options = options;
    this.#watch = followPrefix(options.store, prefix, {
      onReset: (records) => {
        this.#known.clear();
        for (const record of records) this.#put(record);
        this.#publish();
      },
      onEvents: (events) => {
        let changed = false;
        for (const { type, record } of events)
          changed = (type === 'put' ? this.#put(record) : this.#known.delete(record.key)) || changed;
        if (changed) this.#publish();
      },
    });
    this.#releaseUnused();
  }

  close(): void {
    this.#watch.cancel();
    this.#timer?.cancel();
  }

  #releaseUnused(): void {
    for (const { schemas } of this.#known.values()) for (const schema of schemas) schema.releaseIfUnused();

    this.#timer = this.#options.clock?.setTimer(releaseIntervalMs, () => this.#releaseUnused());
    this.#timer?.unref?.();
  }

  /** False when nothing changes for clients. */
  #put(record: StoreRecord): boolean {
    const { key } = record;
    const definition = parseValue(record.value, record.modRevision) as CustomResourceDefinition;
    if (!isEstablished(definition)) return this.#known.delete(key);
    const { spec, status, metadata } = definition;
    const unclaimed = this.#options.isUnclaimed?.(definition) ?? false;
    const made = hash('sha256', JSON.stringify([metadata.uid, spec, status?.acceptedNames, unclaimed]));

    const before = this.#known.get(key);
    if (before?.made === made) {
      // The previous record would keep a second copy of the schemas in memory.
      before.record = record;
      return false;
    }

    const known: Known = { record, schemas: [], kinds: [], group: spec.group, unclaimed, made };
    for (const version of spec.versions) delete version.schema;
    // Annotations may hold another copy of the CRD, from `kubectl apply`.
    known.kinds = this.#kindsOf({ ...definition, metadata: { name: metadata.name } }, known);
    this.#known.set(key, known);
    return true;
  }

  /** Empty for a CRD that this release cannot serve, so that the others still work. */
  #kindsOf(definition: CustomResourceDefinition, known: Known): KindDefinition[] {
    const load = () => parseUnmanaged(known.record.value, known.record.modRevision) as CustomResourceDefinition;
    const { crashGuard = noCrashGuard } = this.#options;
    const compile: typeof compileRules = (schema) => workOn(crashGuard, known.record, () => compileRules(schema));
    const schemaOf = (version: string) => {
      const schema = new StoredSchema(load, version, known.made, compile);
      known.schemas.push(schema);
      return schema;
    };

    try {
      const kinds = customKinds(definition, schemaOf, this.#options.conversion);
      return known.unclaimed ? kinds.map((kind) => ({ ...kind, hasBuiltInDefinition: true })) : kinds;
    } catch (error) {
      this.#options.logger.error({ error, definition: definition.metadata.name }, 'failed to serve a CRD');
      return [];
    }
  }

  #publish(): void {
    const { store, table } = this.#options;
    const known = [...this.#known.keys()].sort().flatMap((key) => this.#known.get(key) ?? []);
    const fallback = new Set(known.map(({ group }) => group));
    for (const { group, unclaimed } of known) if (!unclaimed) fallback.delete(group);

    const kinds = known.flatMap((one) => one.kinds);
    const hasObjects = (group: string) => store.list(`/registry/${group}/`, { limit: 1 }).records.length > 0;
    table.setCustom(kinds, { fallback, hasObjects });
  }
}
