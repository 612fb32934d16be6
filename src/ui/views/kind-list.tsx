/** The objects of one kind, as a table. */
import { useMemo } from 'preact/hooks';
import { type Kind, kindNamed, nameOf, pathOf } from '../client/kinds.ts';
import { type Column, type Row, useTable } from '../client/live.ts';
import { grown, secondsIn } from '../parts/ages.ts';
import { isPhone, type ListScope, latestFirst, type ShownColumn, useColumns } from '../parts/columns.tsx';
import { type Head, LongTable } from '../parts/long-table.tsx';
import { compareKeys, naturalKey } from '../parts/row-order.ts';
import { now } from '../parts/times.tsx';
import { linkTo, parameter, setParameter } from '../router.ts';

export function KindList({ name, namespace }: { name: string; namespace: string | undefined }) {
  const kind = kindNamed(name);
  if (!kind) return <p role="alert">This cluster has no resource type “{name}”.</p>;
  return <ObjectList key={name} kind={kind} namespace={namespace} />;
}

function ObjectList({ kind, namespace }: { kind: Kind; namespace: string | undefined }) {
  const filter = parameter('filter');
  const { rows, columns, failure, isForbidden, loading } = useTable(pathOf(kind, namespace));
  const shown = useMemo(() => {
    const words = filter.toLowerCase().split(/\s+/).filter(Boolean);
    return words.length === 0 ? rows : rows.filter((row) => fits(row, words));
  }, [rows, filter]);

  if (failure) {
    const where = kind.namespaced ? ` in ${namespace ?? 'all namespaces'}` : '';
    return (
      <>
        <h1>{kind.kind}</h1>
        <p role="alert">
          {isForbidden ? `You may not list ${kind.resource}${where}. Ask an administrator for a role.` : failure}
        </p>
      </>
    );
  }

  return (
    <>
      <h1>{kind.kind}</h1>
      <p class="tools">
        <input
          type="search"
          aria-label={`Filter ${kind.resource}`}
          placeholder="Filter"
          value={filter}
          onInput={(event) => setParameter('filter', event.currentTarget.value)}
        />
        <span role="status">
          {loading ? 'Loading …' : shown.length === rows.length ? rows.length : `${shown.length} of ${rows.length}`}
        </span>
      </p>
      <Rows scope={{ kind, namespace }} columns={columns} rows={shown} total={rows.length} />
    </>
  );
}

/** Cached per row, since filtering scans all rows on each change. */
const searched = new WeakMap<Row, string>();

function fits(row: Row, words: readonly string[]): boolean {
  let text = searched.get(row);
  if (text === undefined) {
    const { namespace = '', labels = {} } = row.object.metadata;
    text = [namespace, ...row.cells, ...Object.entries(labels).map((pair) => pair.join('='))].join(' ').toLowerCase();
    searched.set(row, text);
  }
  return words.every((word) => text.includes(word));
}

/** In characters. Longer texts are truncated, and shown in full on hover. */
const widthMax = 48;
/** A fixed width for ages, which grow over time. */
const ageWidth = 7;
/** On a phone, a longer status is truncated, so that the name keeps some room. */
const phoneStatusWidthMax = 18;

const namespaceColumn: ShownColumn = { name: 'Namespace', textOf: ({ object }) => object.metadata.namespace ?? '' };

interface RowsProps {
  scope: ListScope;
  columns: readonly Column[];
  rows: readonly Row[];
  /** The number of rows without the filter. */
  total: number;
}

/** Objects of any kind as a table, sorted by a click on a column. */
export function Rows({ scope, columns, rows, total }: RowsProps) {
  const { kind } = scope;
  const { shown: own, note } = useColumns(scope, columns, total);
  const showsNamespace = kind.namespaced && !scope.namespace;
  const usual = useMemo(() => (showsNamespace ? [namespaceColumn, ...own] : own), [own, showsNamespace]);
  const shown = useMemo(() => (isPhone.value ? statusFirst(usual) : usual), [usual, isPhone.value]);
  const heads = headsOf(shown, useWidths(shown, rows, columns));

  // The column's name, after a minus sign for descending order.
  const sort = parameter('sort');
  const named = (wanted: string | undefined) => shown.find(({ name }) => name === wanted);
  const sortColumn = named(sort.replace(/^-/, '')) ?? named(latestFirst) ?? usual[0];
  const direction = sort.startsWith('-') ? -1 : 1;
  const keys = useMemo(() => new WeakMap<Row, number | string>(), [sortColumn]);
  const ordered = useMemo(() => {
    if (!sortColumn) return rows;
    for (const row of rows) if (!keys.has(row)) keys.set(row, keyOf(sortColumn, row));
    return rows.toSorted((a, b) => direction * compareKeys(keys.get(a) ?? '', keys.get(b) ?? ''));
  }, [rows, keys, direction]);

  return (
    <>
      {note && <p class="note">{note}</p>}
      <LongTable
        label={kind.kind}
        heads={heads}
        count={ordered.length}
        sorted={direction * (sortColumn ? shown.indexOf(sortColumn) + 1 : 1)}
        onSort={(column) => setParameter('sort', `${column < 0 ? '-' : ''}${shown[Math.abs(column) - 1]?.name}`)}
        keyAt={(index) => (ordered[index] as Row).object.metadata.uid}
        row={(index) => {
          const row = ordered[index] as Row;
          return (
            <tr key={row.object.metadata.uid} aria-rowindex={index + 2}>
              {shown.map((column) => cellOf(kind, column, row))}
            </tr>
          );
        }}
      />
    </>
  );
}

function cellOf(kind: Kind, column: ShownColumn, row: Row) {
  const { namespace, name } = row.object.metadata;
  const text = column.textOf(row);
  const content = () => {
    if (column.isName) return <a href={linkTo([nameOf(kind), ...(namespace ? [namespace] : []), name])}>{text}</a>;
    return column.grows ? <Growing text={text} atMs={row.atMs} /> : (column.cellOf?.(row) ?? text);
  };

  return (
    <td key={column.name} title={text.length > widthMax ? text : undefined}>
      {content()}
    </td>
  );
}

/** A phone shows only two columns without scrolling. */
function statusFirst(columns: readonly ShownColumn[]): readonly ShownColumn[] {
  const first = [...columns.filter(({ isName }) => isName), ...columns.filter(({ name }) => name === 'Status')];
  return first.length === 2 ? [...first, ...columns.filter((column) => !first.includes(column))] : columns;
}

function headsOf(shown: readonly ShownColumn[], widths: ReadonlyMap<string, number>): Head[] {
  const padded = (characters = 0) => `${characters}ch + 1.4rem`;
  const heads = shown.map(({ name, description }) => ({ name, description, width: `calc(${padded(widths.get(name))})` }));
  const [name, status] = heads;
  if (!isPhone.value || !name || status?.name !== 'Status') return heads;

  // The name gets what the status and the page's margins leave of the screen.
  status.width = `calc(${padded(Math.min(phoneStatusWidthMax, widths.get('Status') ?? 0))})`;
  name.width = `min(${name.width}, 100vw - 2rem - 2px - ${status.width})`;
  return heads;
}

/** Widths for all rows, not only for those in view, and never smaller than before: otherwise columns would jump. */
function useWidths(shown: readonly ShownColumn[], rows: readonly Row[], columns: readonly Column[]): ReadonlyMap<string, number> {
  const widths = useMemo(() => new Map<string, number>(), [columns]);
  const measured = useMemo(() => new WeakSet<Row>(), [shown]);
  const unmeasured = rows.filter((row) => !measured.has(row));
  for (const row of unmeasured) measured.add(row);

  for (const { name, grows, width = grows ? ageWidth : 0, textOf } of shown) {
    const least = Math.max(widths.get(name) ?? 0, name.length + 2, width);
    const widest = unmeasured.reduce((most, row) => Math.max(most, textOf(row).length), least);
    widths.set(name, Math.min(widthMax, widest));
  }
  return widths;
}

/** Rows of one namespace stay together. Ages sort by their underlying timestamp, which does not change. */
function keyOf({ name, grows, textOf, orderOf }: ShownColumn, row: Row): number | string {
  if (orderOf) return orderOf(row);

  const { metadata } = row.object;
  if (name === 'Namespace') return naturalKey(`${metadata.namespace} ${metadata.name}`);
  if (name === 'Age') return -Date.parse(metadata.creationTimestamp ?? '');
  const text = textOf(row);
  const seconds = grows ? secondsIn(text) : undefined;
  if (seconds !== undefined) return seconds - row.atMs / 1_000;
  return /^\d+$/.test(text) ? Number(text) : naturalKey(text);
}

const Growing = ({ text, atMs }: { text: string; atMs: number }) => <>{grown(text, (now.value - atMs) / 1_000)}</>;
