/** Lists that stay up to date by a watch. Views share them: each list has one watch while some view shows it. */
import { type ReadonlySignal, type Signal, signal } from '@preact/signals';
import { useEffect, useMemo, useState } from 'preact/hooks';
import { request, ServerFailure } from './call.ts';
import { isLive, nodeState } from './connection.ts';
import { pagesOf, withQuery } from './pages.ts';
import { keepReconnecting } from './reconnect.ts';

export interface Metadata {
  name: string;
  namespace?: string;
  uid: string;
  resourceVersion?: string;
  creationTimestamp?: string;
  deletionTimestamp?: string;
  labels?: Record<string, string>;
  annotations?: Record<string, string>;
  ownerReferences?: { apiVersion: string; kind: string; name: string; uid: string; controller?: boolean }[];
  managedFields?: unknown;
}

export interface Column {
  name: string;
  type: string;
  format?: string;
  description?: string;
  priority: number;
}

export interface Row {
  cells: readonly unknown[];
  object: { metadata: Metadata };
  /** When it was received, since cells may contain ages. */
  atMs: number;
}

export interface Table {
  columns: readonly Column[];
  rows: readonly Row[];
  /** Why the list could not be read. */
  failure?: string | undefined;
  isForbidden?: boolean;
  /** Also true for a stale list without rows, which must not be shown as empty. */
  loading: boolean;
}

/** An object as it is stored. */
export interface KubeObject {
  apiVersion: string;
  kind: string;
  metadata: Metadata;
  spec?: Record<string, unknown>;
  status?: Record<string, unknown>;
}

export interface Objects {
  items: readonly KubeObject[];
  failure?: string | undefined;
  isForbidden?: boolean | undefined;
  loading: boolean;
}

/** A list or a watch event's content, as a table or as whole objects. */
interface Sent {
  metadata: { resourceVersion?: string; continue?: string };
  columnDefinitions?: Column[];
  rows?: Omit<Row, 'atMs'>[];
  items?: KubeObject[];
}

const tables = 'application/json;as=Table;v=v1;g=meta.k8s.io';
/** A watch outlives its last view by this long, since the next view may need it. */
const idleMs = 1_000;
/** A list stays cached this long; a returning view resumes its watch. */
const keptMs = 60_000;
/** Minimum interval between redraws: short after a quiet period, otherwise long enough for smooth scrolling. */
const drawMs = 16;
const drawGapMs = 200;

/** `columns` is empty for whole objects, whose rows have no cells. */
class LiveList {
  readonly table: Signal<Table> = signal({ columns: [], rows: [], loading: true });
  users = 0;
  /** The server denied it; the next user gets a new list. */
  isRefused = false;
  readonly #path: string;
  readonly #accept: string;
  readonly #most: number;
  /** Aborts the current watch, if any. */
  #end: AbortController | undefined;
  /** The resourceVersion to resume from. Undefined: list first. */
  #from: string | undefined;
  #rows = new Map<string, Row>();
  #columns: readonly Column[] = [];
  #loading = true;
  #drawing = false;
  #drawnMs = 0;

  constructor(path: string, accept: string, most: number) {
    this.#path = path;
    this.#accept = accept;
    this.#most = most;
  }

  open(): void {
    if (this.#end) return;
    const end = new AbortController();
    this.#end = end;
    keepReconnecting(end.signal, (resumed) => this.#watch(end.signal, resumed)).catch((error: Error) => {
      this.isRefused = true;
      const isForbidden = error instanceof ServerFailure && error.code === 403;
      this.table.value = { columns: [], rows: [], loading: false, failure: error.message, isForbidden };
    });
  }

  close(): void {
    this.#end?.abort();
    this.#end = undefined;
  }

  async #watch(signal: AbortSignal, resumed: () => void): Promise<void> {
    this.#from ??= await this.#list(signal);
    const query = { watch: 'true', allowWatchBookmarks: 'true', resourceVersion: this.#from };
    const { body } = await request(withQuery(this.#path, query), { accept: this.#accept, signal });
    resumed();
    for await (const line of linesOf(body as ReadableStream<Uint8Array>)) {
      if (signal.aborted) return;
      const { type, object } = JSON.parse(line) as { type: string; object: Sent & KubeObject };
      if (type === 'ERROR') {
        this.#from = undefined;
        return;
      }
      this.#change(type, object);
    }
  }

  /** The old rows stay visible until the new list is complete. */
  async #list(signal: AbortSignal): Promise<string> {
    const isFirst = this.#rows.size === 0;
    const rows = new Map<string, Row>();
    let from = '';
    for await (const page of pagesOf<Sent>(this.#path, { accept: this.#accept, signal })) {
      from = page.metadata.resourceVersion ?? '';
      this.#columns = page.columnDefinitions ?? [];
      for (const row of rowsOf(page)) rows.set(row.object.metadata.uid, row);
      keepLatest(rows, this.#most);
      if (!isFirst && page.metadata.continue) continue;
      this.#loading = page.metadata.continue !== undefined;
      this.#rows = rows;
      this.#draw();
    }
    return from;
  }

  #change(type: string, object: Sent & KubeObject): void {
    this.#from = object.metadata.resourceVersion ?? this.#from;
    if (type === 'BOOKMARK') return;
    for (const row of rowsOf(object.rows ? object : { metadata: {}, items: [object] })) {
      if (type === 'DELETED') this.#rows.delete(row.object.metadata.uid);
      else this.#rows.set(row.object.metadata.uid, row);
    }
    keepLatest(this.#rows, this.#most);
    this.#draw();
  }

  #draw(): void {
    if (this.#drawing) return;
    this.#drawing = true;
    const draw = () => {
      this.#drawing = false;
      this.#drawnMs = performance.now();
      this.table.value = { columns: this.#columns, rows: [...this.#rows.values()], loading: this.#loading };
    };
    setTimeout(draw, Math.max(drawMs, drawGapMs - (performance.now() - this.#drawnMs)));
  }
}

function rowsOf({ rows, items = [] }: Sent): Row[] {
  const atMs = Date.now();
  return (rows ?? items.map((object) => ({ cells: [], object }))).map(({ cells, object }) => {
    // managedFields are half of the list, and no view shows them.
    const { managedFields: _, ...metadata } = object.metadata;
    return { cells, object: { ...object, metadata }, atMs };
  });
}

/** Keeps the `most` most recently changed rows, once there are twice as many. */
function keepLatest(rows: Map<string, Row>, most: number): void {
  if (rows.size < 2 * most) return;
  const changed = ({ object }: Row) => Number(object.metadata.resourceVersion);
  const oldest = [...rows.values()].map(changed).sort((a, b) => b - a)[most - 1] ?? 0;
  for (const [uid, row] of rows) if (changed(row) < oldest) rows.delete(uid);
}

export async function* linesOf(body: ReadableStream<Uint8Array>): AsyncGenerator<string> {
  const decoder = new TextDecoder();
  let rest = '';
  const reader = body.getReader();
  try {
    for (;;) {
      const { done, value } = await reader.read();
      if (done) break;
      const lines = (rest + decoder.decode(value, { stream: true })).split('\n');
      rest = lines.pop() ?? '';
      yield* lines.filter((line) => line !== '');
    }

    // A log may end without a line break.
    rest += decoder.decode();
    if (rest !== '') yield rest;
  } finally {
    await reader.cancel().catch(() => undefined);
  }
}

const open = new Map<string, LiveList>();
const unread: Table = { columns: [], rows: [], loading: true };
const nothing: ReadonlySignal<Table> = signal({ columns: [], rows: [], loading: false });

// After an outage, the watches must not wait for their next retry.
nodeState.subscribe((state) => {
  for (const live of open.values()) {
    if (state !== 'live' || live.users === 0 || live.isRefused) continue;
    live.close();
    live.open();
  }
});

export function forgetLists(): void {
  for (const live of open.values()) live.close();
  open.clear();
}

/** The list at this path, as the server's table. Undefined: none. */
export function useTable(path: string | undefined): Table {
  return useList(path, tables);
}

/** The whole objects at this path. With `most`, only that many recently changed ones are guaranteed. */
export function useObjects(path: string | undefined, most = Number.POSITIVE_INFINITY): Objects {
  const { rows, failure, isForbidden, loading } = useList(path, 'application/json', most);
  return useMemo(
    () => ({ items: rows.map(({ object }) => object as KubeObject), failure, isForbidden, loading }),
    [rows, failure, isForbidden, loading],
  );
}

function useList(path: string | undefined, accept: string, most = Number.POSITIVE_INFINITY): Table {
  const [table, setTable] = useState(nothing);
  useEffect(() => {
    if (path === undefined) return setTable(nothing);
    const key = `${accept} ${most} ${path}`;
    const known = open.get(key);
    const live = known && !known.isRefused ? known : new LiveList(path, accept, most);
    open.set(key, live);
    live.users++;
    live.open();
    setTable(live.table);
    return () => {
      live.users--;
      setTimeout(() => live.users === 0 && live.close(), idleMs);
      setTimeout(() => live.users === 0 && open.get(key) === live && open.delete(key), keptMs);
    };
  }, [path, accept, most]);

  if (path === undefined) return nothing.value;
  const { rows, failure } = table.value;
  // Before the effect has run, the list is unknown.
  return table === nothing || (!isLive.value && rows.length === 0 && !failure) ? unread : table.value;
}
