/** Tables for `kubectl get`: the server computes the cells, so all clients show the same. */

import { withStepLimit } from '../../lib/step-limit.ts';
import type { KubeObject, Scale } from '../../machinery/kinds/types.ts';
import type { KindDefinition } from '../../machinery/resources/kind.ts';
import { ageColumn, integerColumn, nameColumn } from '../objects/columns.ts';
import type { ResolvedKind } from '../objects/kind-table.ts';
import { fromStorage } from '../objects/stored-objects.ts';

/** Bounds the printer columns of a CRD for one object. Further cells are empty. */
const rowStepsMax = 10_000_000;

export type IncludeObject = 'None' | 'Metadata' | 'Object';

export function columnDefinitions(kind: KindDefinition): object[] {
  return kind.columns.map(({ name, type, format = '', description = '', priority = 0 }) => ({
    name,
    type,
    format,
    description,
    priority,
  }));
}

const scaleColumns = [
  nameColumn,
  integerColumn<Scale>('Desired', ({ spec }) => spec?.replicas ?? 0, 'The desired number of replicas.'),
  integerColumn<Scale>('Available', ({ status }) => status?.replicas ?? 0, 'The current number of replicas.'),
  ageColumn,
] as KindDefinition['columns'];

/** The kind whose columns are used: a Scale has its own, whatever kind it belongs to. */
export function shownAs(resolved: ResolvedKind, object: KubeObject): ResolvedKind {
  if (object.kind !== 'Scale') return resolved;
  const { kind } = resolved;
  return { kind: { ...kind, columns: scaleColumns }, version: kind.versions[0] };
}

/** One row. `object` is in the storage version, the object inside the row in the requested one. */
export function tableRow(resolved: ResolvedKind, object: KubeObject, include: IncludeObject, nowMs: number): object {
  const cells = rowCells(resolved, object, nowMs);
  if (include === 'None') return { cells };
  if (include === 'Object') return { cells, object: fromStorage(resolved, object) };
  return { cells, object: partialObject(object) };
}

export function rowCells(resolved: ResolvedKind, object: KubeObject, nowMs: number): unknown[] {
  const { columns } = resolved.kind;
  const cells: unknown[] = [];
  return withStepLimit(
    rowStepsMax,
    () => {
      for (const column of columns) cells.push(column.cell(object, nowMs));
      return cells;
    },
    () => columns.map((_, index) => cells[index] ?? null),
  );
}

/** Only the metadata. */
export function partialObject({ metadata }: KubeObject): object {
  return { kind: 'PartialObjectMetadata', apiVersion: 'meta.k8s.io/v1', metadata };
}

export function table(kind: KindDefinition, metadata: object, rows: object[]): object {
  return { kind: 'Table', apiVersion: 'meta.k8s.io/v1', metadata, columnDefinitions: columnDefinitions(kind), rows };
}
