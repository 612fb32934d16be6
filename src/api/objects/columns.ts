/** Columns of `kubectl get` that many kinds share. Cells contain what the reference server prints, including ages. */

import type { KubeObject, LabelSelector, PodTemplateSpec } from '../../machinery/kinds/types.ts';
import { formatLabelSelector } from '../../machinery/objects/selectors.ts';
import type { Column } from '../../machinery/resources/kind.ts';
import { ageOf } from '../../machinery/values/duration.ts';

type Cell<T> = Column<T>['cell'];

/** A text column that is always shown. */
export function column<T>(name: string, cell: Cell<T>, description = ''): Column<T> {
  return { name, type: 'string', priority: 0, description, cell };
}

/** An integer column that is always shown. */
export function integerColumn<T>(name: string, cell: Cell<T>, description = ''): Column<T> {
  return { name, type: 'integer', priority: 0, description, cell };
}

export function booleanColumn<T>(name: string, cell: Cell<T>, description: string): Column<T> {
  return { name, type: 'boolean', priority: 0, description, cell };
}

/** A text column of `-o wide`. */
export function wideColumn<T>(name: string, cell: Cell<T>, description = ''): Column<T> {
  return { name, type: 'string', priority: 1, description, cell };
}

export const nameColumn: Column<KubeObject> = {
  name: 'Name',
  type: 'string',
  format: 'name',
  priority: 0,
  description: 'Name must be unique within a namespace.',
  cell: (object) => object.metadata.name,
};

/** The name, with a mark for the default class. */
export const classNameColumn = <T extends KubeObject>(isDefault: (object: T) => boolean): Column<T> => ({
  ...nameColumn,
  cell: (object) => (isDefault(object) ? `${object.metadata.name} (default)` : object.metadata.name),
});

export const ageColumn: Column<KubeObject> = {
  name: 'Age',
  type: 'string',
  priority: 0,
  description: 'Time since the creation of the object.',
  cell: (object, nowMs) => ageOf(object.metadata.creationTimestamp, nowMs),
};

export const createdAtColumn: Column<KubeObject> = {
  name: 'Created At',
  type: 'date',
  priority: 0,
  description: 'When the object was created.',
  cell: ({ metadata }) => metadata.creationTimestamp ?? null,
};

/** `a=1,b=2`, sorted by key, or `empty`. */
export function formatMap(map: Record<string, string> | undefined): string {
  const pairs = Object.entries(map ?? {}).map(([key, value]) => `${key}=${value}`);
  return pairs.length ? pairs.sort().join(',') : '<none>';
}

/** The first `shown` items and the number of others. */
export function firstOf(items: readonly string[], shown: number, empty: string): string {
  if (items.length === 0) return empty;
  const list = items.slice(0, shown).join(',');
  return items.length > shown ? `${list} + ${items.length - shown} more...` : list;
}

export const containerNames = (template: PodTemplateSpec | undefined): string =>
  (template?.spec?.containers ?? []).map((container) => container.name).join(',');

export const containerImages = (template: PodTemplateSpec | undefined): string =>
  (template?.spec?.containers ?? []).map((container) => container.image ?? '').join(',');

/** The `-o wide` columns of a workload's pod template. */
export const templateColumns: Column<{ spec?: { template?: PodTemplateSpec } }>[] = [
  wideColumn('Containers', ({ spec }) => containerNames(spec?.template), 'Names of the containers in the template.'),
  wideColumn('Images', ({ spec }) => containerImages(spec?.template), 'Images of the containers in the template.'),
];

export const selectorColumn: Column<{ spec?: { selector?: LabelSelector } }> = wideColumn(
  'Selector',
  ({ spec }) => formatLabelSelector(spec?.selector),
  'The pod selector.',
);
