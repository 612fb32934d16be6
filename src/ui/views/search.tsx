/** Finds objects by name, label, image or address. */

import { useEffect, useState } from 'preact/hooks';
import { ServerFailure } from '../client/call.ts';
import { type Kind, kinds, nameOf, pathOf } from '../client/kinds.ts';
import { ownNamespaces } from '../client/namespaces.ts';
import { pagesOf, withQuery } from '../client/pages.ts';
import { kindsWithPodSpec } from '../client/pod-spec.ts';
import { linkTo, parameter } from '../router.ts';

interface Item {
  metadata: { uid: string; name: string; namespace?: string; labels?: Record<string, string> };
}

interface Page {
  metadata: { continue?: string };
  items: Item[];
}

interface Hit {
  kind: Kind;
  item: Item;
  /** The field that matched. */
  where: string;
}

/** Commonly searched kinds, which are searched in full; for the others only names and labels are read. */
const whole = new Set([...kindsWithPodSpec, 'services', 'ingresses.networking.k8s.io', 'nodes']);
/** Unbounded kinds, or duplicates of others. */
const skipped = new Set(['events', 'events.events.k8s.io', 'leases.coordination.k8s.io', 'endpoints', 'componentstatuses']);
const shownMax = 200;
const metadataOnly = 'application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io';
/** A text that begins like `a=`, `a!=`, `a in (` or `!a`. The server evaluates it, as for `kubectl get -l`. */
const selectorStart = /^(!\w|\w[\w./-]*(\s*!?=|\s+(not)?in\s*\())/;

export function Search({ text }: { text: string }) {
  const [hits, setHits] = useState<Hit[]>([]);
  const [searching, setSearching] = useState(true);
  const [failures, setFailures] = useState<unknown[]>([]);
  const namespace = parameter('namespace');
  const all = kinds.value;
  useEffect(() => {
    const end = new AbortController();
    setHits([]);
    setFailures([]);
    setSearching(true);
    const isSelector = selectorStart.test(text);
    const searched = all.filter((kind) => kind.verbs.includes('list') && !skipped.has(nameOf(kind)));
    const lists = searched.flatMap((kind) => listPathsOf(kind, namespace).map((path) => ({ kind, path })));
    const found = lists.map(async ({ kind, path }) => {
      const accept = whole.has(nameOf(kind)) && !isSelector ? 'application/json' : metadataOnly;
      const selected = isSelector ? withQuery(path, { labelSelector: text }) : path;
      for await (const { items } of pagesOf<Page>(selected, { accept, signal: end.signal })) {
        const some = items.flatMap((item) => (isSelector ? { kind, item, where: '' } : (hitIn(kind, item, text) ?? [])));
        if (some.length > 0) setHits((before) => [...before, ...some]);
      }
    });
    void Promise.allSettled(found).then((results) => {
      if (end.signal.aborted) return;
      setFailures(results.flatMap((result) => (result.status === 'rejected' ? [result.reason] : [])));
      setSearching(false);
    });
    return () => end.abort();
  }, [text, namespace, all]);
  const mistake = failures.find((error): error is ServerFailure => error instanceof ServerFailure && error.code === 400);
  const sorted = hits.toSorted(
    (a, b) => rank(a, text) - rank(b, text) || a.item.metadata.name.localeCompare(b.item.metadata.name),
  );
  return (
    <>
      <h1>“{text}”</h1>
      {namespace && (
        <p class="note">
          In the namespace {namespace}, and among cluster-scoped objects.{' '}
          <a href={linkTo(['search'], { q: text, namespace: undefined })}>Search all namespaces</a>
        </p>
      )}
      {mistake ? (
        <p role="alert">{mistake.message}</p>
      ) : (
        <p role="status">{searching ? 'Searching …' : hits.length === 0 ? 'No results.' : `${hits.length} found`}</p>
      )}
      {!mistake && failures.length > 0 && (
        <p class="note">Resources that you may not list, or that are unavailable, were not searched.</p>
      )}
      <ul class="hits">
        {sorted.slice(0, shownMax).map(({ kind, item: { metadata }, where }) => (
          <li key={metadata.uid}>
            <a href={linkTo([nameOf(kind), ...(metadata.namespace ? [metadata.namespace] : []), metadata.name])}>
              {metadata.name}
            </a>{' '}
            <small>
              {kind.kind}
              {metadata.namespace && ` in ${metadata.namespace}`}
              {where && `: ${where}`}
            </small>
          </li>
        ))}
      </ul>
      {sorted.length > shownMax && <p>More results are not shown. Refine your search.</p>}
    </>
  );
}

function listPathsOf(kind: Kind, selected: string): string[] {
  const namespaces = selected ? [selected] : ownNamespaces();
  return kind.namespaced && namespaces.length > 0 ? namespaces.map((namespace) => pathOf(kind, namespace)) : [pathOf(kind)];
}

const rank = ({ item, where }: Hit, text: string) => (item.metadata.name === text ? 0 : where === '' ? 1 : 2);

function hitIn(kind: Kind, item: Item, text: string): Hit | undefined {
  const wanted = text.toLowerCase();
  const has = (value: string) => value.toLowerCase().includes(wanted);
  if (has(item.metadata.name)) return { kind, item, where: '' };
  const label = Object.entries(item.metadata.labels ?? {})
    .map((pair) => pair.join('='))
    .find(has);
  const where =
    label ?? textsIn((item as { spec?: unknown }).spec).find(has) ?? textsIn((item as { status?: unknown }).status).find(has);
  return where === undefined ? undefined : { kind, item, where: where.slice(0, 120) };
}

/** All texts in a value: images, addresses, hosts. */
function textsIn(value: unknown): string[] {
  if (typeof value === 'string') return [value];
  return typeof value === 'object' && value !== null ? Object.values(value).flatMap(textsIn) : [];
}
