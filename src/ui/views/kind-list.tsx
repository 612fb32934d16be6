/** The objects of one kind, in the columns that kubectl shows. */
import { useMemo, useState } from 'preact/hooks';
import { type Kind, kindNamed, nameOf, pathOf } from '../client/kinds.ts';
import { type Column, type Row, useTable } from '../client/live.ts';
import { grown, secondsIn } from '../parts/ages.ts';
import { LongTable } from '../parts/long-table.tsx';
import { compareKeys, naturalKey } from '../parts/row-order.ts';
import { State } from '../parts/state.tsx';
import { now } from '../parts/times.tsx';
import { linkTo } from '../router.ts';

export function KindList({ name, namespace }: { name: string; namespace: string | undefined }) {
  const kind = kindNamed(name);
  if (!kind) return <p role="alert">This cluster has no resource type “{name}”.</p>;
  return <ObjectList key={name} kind={kind} namespace={namespace} />;
}

function ObjectList({ kind, namespace }: { kind: Kind; namespace: string | undefined }) {
  const [filter, setFilter] = useState('');
  const { rows, columns, failure, loading } = useTable(pathOf(kind, namespace));
  const shown = useMemo(() => {
    const words = filter.toLowerCase().split(/\s+/).filter(Boolean);
    return words.length === 0 ? rows : rows.filter((row) => fits(row, words));
  }, [rows, filter]);
  return (
    <>
      <h1>{kind.kind}</h1>
      <p class="tools">
        <input
          type="search"
          aria-label={`Filter ${kind.resource}`}
          placeholder="Filter"
          value={filter}
          onInput={(event) => setFilter(event.currentTarget.value)}
        />
        <span role="status">
          {loading ? 'Loading …' : shown.length === rows.length ? rows.length : `${shown.length} of ${rows.length}`}
        </span>
      </p>
      {failure ? <p role="alert">{failure}</p> : <Rows kind={kind} columns={columns} rows={shown} showsNamespace={!namespace} />}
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
const latestFirst = 'Last Seen';

/** Objects of any kind as a table, sorted by a click on a column. */
export function Rows({
  kind,
  columns,
  rows,
  showsNamespace,
}: {
  kind: Kind;
  columns: readonly Column[];
  rows: readonly Row[];
  showsNamespace: boolean;
}) {
  const [chosen, setChosen] = useState<number | undefined>(undefined);
  const shown = useMemo(() => {
    const namespace: Shown = { name: 'Namespace', textOf: ({ object }) => object.metadata.namespace ?? '' };
    const own = columns.flatMap((column, index) => (column.priority === 0 ? [shownColumn(column, index)] : []));
    return kind.namespaced && showsNamespace ? [namespace, ...own] : own;
  }, [kind, columns, showsNamespace]);
  const sorted = chosen ?? Math.max(1, shown.findIndex(({ name }) => name === latestFirst) + 1);
  const widths = useWidths(shown, rows);
  const keys = useMemo(() => new WeakMap<Row, number | string>(), [shown, sorted]);
  const ordered = useMemo(() => {
    const column = shown[Math.abs(sorted) - 1];
    if (!column) return rows;
    for (const row of rows) if (!keys.has(row)) keys.set(row, keyOf(column, row));
    const direction = Math.sign(sorted);
    return rows.toSorted((a, b) => direction * compareKeys(keys.get(a) ?? '', keys.get(b) ?? ''));
  }, [rows, keys]);
  return (
    <LongTable
      label={kind.kind}
      heads={shown.map(({ name, description }, index) => ({ name, description, width: widths[index] ?? 0 }))}
      count={ordered.length}
      sorted={sorted}
      onSort={setChosen}
      keyAt={(index) => (ordered[index] as Row).object.metadata.uid}
      row={(index) => {
        const row = ordered[index] as Row;
        const { namespace, name, uid } = row.object.metadata;
        return (
          <tr key={uid} aria-rowindex={index + 2}>
            {shown.map((column) => {
              const text = column.textOf(row);
              return (
                <td key={column.name} title={text.length > widthMax ? text : undefined}>
                  {column.isName ? (
                    <a href={linkTo([nameOf(kind), ...(namespace ? [namespace] : []), name])}>{text}</a>
                  ) : column.name === 'Status' ? (
                    <State text={text} />
                  ) : column.grows ? (
                    <Growing text={text} atMs={row.atMs} />
                  ) : (
                    text
                  )}
                </td>
              );
            })}
          </tr>
        );
      }}
    />
  );
}

interface Shown {
  name: string;
  description?: string | undefined;
  isName?: boolean;
  /** The column contains ages. */
  grows?: boolean;
  textOf(row: Row): string;
}

const growing = new Set(['Age', latestFirst, 'Last Schedule', 'Restarts', 'TimeAdded']);

const shownColumn = ({ name, description, type, format }: Column, index: number): Shown => ({
  name,
  description,
  isName: format === 'name',
  grows: type === 'date' || growing.has(name),
  textOf: ({ cells }) => String(cells[index] ?? ''),
});

/** Widths for all rows, not only for those in view, and never smaller than before: otherwise columns would jump. */
function useWidths(shown: readonly Shown[], rows: readonly Row[]): readonly number[] {
  const widest = useMemo(
    () => ({
      widths: shown.map(({ name, grows }) => Math.max(name.length + 2, grows ? ageWidth : 0)),
      measured: new WeakSet<Row>(),
    }),
    [shown],
  );
  const { widths, measured } = widest;
  for (const row of rows) {
    if (measured.has(row)) continue;
    measured.add(row);
    for (const [index, { textOf }] of shown.entries()) {
      widths[index] = Math.min(widthMax, Math.max(widths[index] ?? 0, textOf(row).length));
    }
  }
  return widths;
}

/** Rows of one namespace stay together. Ages sort by their underlying timestamp, which does not change. */
function keyOf({ name, grows, textOf }: Shown, row: Row): number | string {
  const { metadata } = row.object;
  if (name === 'Namespace') return naturalKey(`${metadata.namespace} ${metadata.name}`);
  if (name === 'Age') return -Date.parse(metadata.creationTimestamp ?? '');
  const text = textOf(row);
  const seconds = grows ? secondsIn(text) : undefined;
  if (seconds !== undefined) return seconds - row.atMs / 1_000;
  return /^\d+$/.test(text) ? Number(text) : naturalKey(text);
}

const Growing = ({ text, atMs }: { text: string; atMs: number }) => <>{grown(text, (now.value - atMs) / 1_000)}</>;
