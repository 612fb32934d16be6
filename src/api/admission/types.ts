/** The interface of admission plugins, which check or change a write that authorization cannot judge by its URL alone. */

import type { TimeSlicer } from '../../lib/async/time-slicer.ts';
import type { Random } from '../../lib/random.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import type { ClusterStore, Condition, Operation } from '../../store/types.ts';
import type { Access } from '../access/rbac/escalation.ts';
import type { KindTable } from '../objects/kind-table.ts';
import type { AdmissionNotes } from '../requests/notes.ts';
import type { Charge } from '../requests/shared-writes.ts';
import type { DeletionOptions, NamedTarget, WriteOptions } from '../requests/types.ts';

/** The state and services of this peer that plugins may use. */
export interface AdmissionContext {
  store: ClusterStore;
  table: KindTable;
  clock: Clock;
  random: Random;
  access: Access;
  turns: TimeSlicer;
}

/** One write, or one connection to a pod. */
export interface AdmissionRequest {
  operation: 'CREATE' | 'UPDATE' | 'DELETE' | 'CONNECT';
  /** The resource, the subresource if any, and the user. */
  target: NamedTarget;
  /**
   * The new object in the storage version; `mutate` may change or replace it. For subresources with their own type (Scale, Binding,
   * Eviction, TokenRequest) it has that type. Undefined for DELETE.
   */
  object: KubeObject | undefined;
  /** The current object; shared, never mutate it. Undefined for CREATE and CONNECT. */
  oldObject: KubeObject | undefined;
  dryRun: boolean;
  /** The caller's options, as far as admission sees them. */
  options: Partial<WriteOptions> | DeletionOptions;
  /** Texts for Warning headers; plugins add to it. */
  warnings: string[];
  /** Notes for the audit log. */
  notes: AdmissionNotes;
  /** Set by a plugin after a change that requires reinvocation of the chain. */
  again?: boolean;
  /** Written in the same transaction. Plugins add to it in `validate`. */
  with: { conditions: Condition[]; operations: Operation[]; charges: Charge[] };
}

/**
 * An admission plugin. Its methods may be called several times for one write, each time with fresher state, and may change nothing but the
 * request. They throw StatusError to refuse.
 */
export interface AdmissionPlugin {
  /** The name that Kubernetes uses. */
  name: string;
  handles(request: AdmissionRequest): boolean;
  /**
   * True when the plugin is too expensive to repeat with fresher state. The write then starts with a barrier, and the plugin's first response
   * is final.
   */
  needsRecent?(target: NamedTarget): boolean;
  /** Runs before the final defaulting and validation. */
  mutate?(request: AdmissionRequest, context: AdmissionContext): void | Promise<void>;
  /** Runs on the object as it will be stored. */
  validate?(request: AdmissionRequest, context: AdmissionContext): void | Promise<void>;
}
