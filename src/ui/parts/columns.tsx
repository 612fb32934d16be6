/** The columns of a list: those of kubectl, and what the dashboard adds for pods, nodes and volumes. */
import { signal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useMemo } from 'preact/hooks';
import type { VolumeReport } from '../../machinery/volumes/volume-report.ts';
import { type Kind, nameOf, pathOf } from '../client/kinds.ts';
import type { Column, KubeObject, Row } from '../client/live.ts';
import { meteredRowsMax, metricsKey, type Used, useMetrics } from '../client/metrics.ts';
import { useNodes } from '../client/nodes.ts';
import { usePermissions } from '../client/permissions.ts';
import { useVolumes } from '../client/volumes.ts';
import { bytesText, cpuText } from './graph-scale.ts';
import { State } from './state.tsx';
import { isBoundPhase, nodeState } from './state-codes.ts';
import { healthStyles, healthText, inSyncCount, LastBackup, replicaText, usageText, VolumeUsage } from './volume-state.tsx';

export interface ShownColumn {
  name: string;
  description?: string | undefined;
  isName?: boolean;
  /** The column contains ages. */
  grows?: boolean;
  /** The minimum in characters, for values that change. */
  width?: number;
  textOf(row: Row): string;
  /** Default: the text. */
  cellOf?(row: Row): ComponentChildren;
  /** What it is sorted by. Default: the text. */
  orderOf?(row: Row): number;
}

/** The objects of a list. */
export interface ListScope {
  kind: Kind;
  namespace?: string | undefined;
  /** A label selector or a field selector, as a query. */
  selector?: string;
}

/** As in main.css. */
const phoneWidth = matchMedia('(max-width: 40rem)');
export const isPhone = signal(phoneWidth.matches);
phoneWidth.addEventListener('change', () => {
  isPhone.value = phoneWidth.matches;
});

export const latestFirst = 'Last Seen';
const growing = new Set(['Age', latestFirst, 'Last Schedule', 'Restarts', 'TimeAdded']);

/** The columns of `kubectl get -o wide` that are shown too. */
const wideColumns: Record<string, readonly string[]> = { pods: ['Node', 'IP'], nodes: ['Internal-IP'] };

/** `note` says why some columns are empty. */
export function useColumns(scope: ListScope, columns: readonly Column[], rowCount: number) {
  const { kind, namespace } = scope;
  const name = nameOf(kind);
  const may = usePermissions(namespace);
  const metricsKind = { group: 'metrics.k8s.io', version: 'v1beta1', resource: name, namespaced: kind.namespaced };
  const isMetered = name in wideColumns && rowCount <= meteredRowsMax && may('list', metricsKind);
  const metrics = useMetrics(isMetered ? `${pathOf(metricsKind, namespace)}?${scope.selector ?? ''}` : undefined);

  const isClaims = name === 'persistentvolumeclaims';
  const hasHealth = isClaims || (name === 'persistentvolumes' && may('list', { group: '', resource: 'persistentvolumeclaims' }));
  const volumes = useVolumes(hasHealth ? { namespace: isClaims ? namespace : undefined } : undefined);

  const nodes = useNodes(name === 'nodes');

  const shown = useMemo(() => {
    const all = columns.map(serverColumn).map((column) => (name === 'nodes' ? withPressure(column, nodes) : column));
    const usual = all.filter((_, index) => columns[index]?.priority === 0);
    if (isClaims) return claimColumns(usual, volumes.items);
    if (hasHealth) return withHealth(usual, new Map(volumes.items.map((volume) => [volume.volume, volume])), 'name');

    const wide = wideColumns[name]?.flatMap((wanted) => all.filter((column) => column.name === wanted)) ?? [];
    return [...usual, ...(isMetered ? usageColumns(metrics.used) : []), ...wide];
  }, [name, columns, isMetered, hasHealth, metrics.used, volumes.items, nodes]);

  const note = volumes.failure
    ? `The health of the volumes is unknown: ${volumes.failure}`
    : metrics.failure && `CPU and memory are unknown: ${metrics.failure}`;
  return { shown, note };
}

function serverColumn({ name, description, type, format }: Column, index: number): ShownColumn {
  const textOf = ({ cells }: Row) => String(cells[index] ?? '');
  const column = { name, description, isName: format === 'name', grows: type === 'date' || growing.has(name), textOf };
  return name === 'Status' ? { ...column, cellOf: (row) => <State text={textOf(row)} /> } : column;
}

function withPressure(column: ShownColumn, nodes: ReadonlyMap<string, KubeObject>): ShownColumn {
  if (column.name !== 'Status') return column;
  const textOf = (row: Row) => nodeState(column.textOf(row), nodes.get(row.object.metadata.name));
  return { ...column, textOf, cellOf: (row) => <State text={textOf(row)} /> };
}

function usageColumns(used: ReadonlyMap<string, Used>): ShownColumn[] {
  const column = (name: string, description: string, field: keyof Used, text: (value: number) => string): ShownColumn => {
    const amountOf = ({ object }: Row) => used.get(metricsKey(object.metadata))?.[field];
    const textOf = (row: Row) => {
      const amount = amountOf(row);
      return amount === undefined ? '' : text(amount);
    };
    return { name, description, width: 7, textOf, orderOf: (row) => amountOf(row) ?? -1 };
  };

  return [
    column('CPU', 'The current usage. 1000m is one core.', 'millicores', cpuText),
    column('Memory', 'The current working set.', 'memoryBytes', bytesText),
  ];
}

/** Replaces `Bound`, which says nothing about the data. It stays, without a color, for volumes whose health is unknown. */
function withHealth(columns: readonly ShownColumn[], volumes: ReadonlyMap<string, VolumeReport>, key: 'uid' | 'name') {
  return columns.map((column): ShownColumn => {
    if (column.name !== 'Status') return column;

    const isBound = (row: Row) => isBoundPhase(column.textOf(row));
    const volumeOf = (row: Row) => (isBound(row) ? volumes.get(row.object.metadata[key]) : undefined);
    const textOf = (row: Row) => {
      const volume = volumeOf(row);
      return volume ? healthText(volume) : column.textOf(row);
    };
    const cellOf = (row: Row) => {
      const health = volumeOf(row)?.health;
      return isBound(row) ? <span class={health && healthStyles[health]}>{textOf(row)}</span> : column.cellOf?.(row);
    };
    return { name: 'Status', description: 'The health of the volume, or else the phase.', width: 11, textOf, cellOf };
  });
}

function claimColumns(columns: readonly ShownColumn[], items: readonly VolumeReport[]): ShownColumn[] {
  const volumes = new Map(items.map((volume) => [volume.uid, volume]));
  const named = (...names: string[]) => withHealth(columns, volumes, 'uid').filter(({ name }) => names.includes(name));
  const of =
    <T,>(read: (volume: VolumeReport) => T, otherwise: (row: Row) => T) =>
    (row: Row) => {
      const volume = volumes.get(row.object.metadata.uid);
      return volume ? read(volume) : otherwise(row);
    };
  const capacityOf = (row: Row) => {
    const capacity = named('Capacity')[0]?.textOf(row);
    return capacity ? `? of ${capacity}` : '';
  };
  const [empty, first] = [() => '', () => -1];

  return [
    ...named('Name', 'Status'),
    { name: 'Replicas', description: 'In sync and desired, and their nodes.', textOf: of(replicasText, empty) },
    {
      name: 'Used',
      width: 21,
      textOf: of(usageText, capacityOf),
      cellOf: of<ComponentChildren>((volume) => <VolumeUsage volume={volume} />, capacityOf),
      orderOf: of(({ usedBytes = 0, sizeBytes }) => usedBytes / sizeBytes, first),
    },
    {
      name: 'Last backup',
      width: 18,
      textOf: empty,
      cellOf: of<ComponentChildren>(({ backup }) => <LastBackup backup={backup} />, empty),
      orderOf: of(({ backup }) => backup.last?.savedMs ?? 0, first),
    },
    ...named('StorageClass', 'Age'),
  ];
}

/** `1/2 node-1, node-2 (resyncing 62 %)` */
function replicasText(volume: VolumeReport): string {
  const nodes = volume.replicas.map((one) =>
    one.state === 'InSync' ? one.node : `${one.node} (${replicaText({ ...one, secondsLeft: undefined })})`,
  );
  return `${inSyncCount(volume)}/${volume.wanted} ${nodes.join(', ')}`;
}
