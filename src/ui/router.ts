/** The router: the current URL as a signal, and client-side navigation. */
import { computed, signal } from '@preact/signals';
import { rememberScroll, restoreScroll } from './scroll-position.ts';

const root = '/ui/';

const address = signal(location.pathname + location.search);

let mayLeaveFor = (_page: string) => true;
/** `guard` gets the path of the next page, and returns false to stay. */
export function guardLeaving(guard: typeof mayLeaveFor): void {
  mayLeaveFor = guard;
}

addEventListener('popstate', () => {
  // The browser has already moved, so staying takes a new entry.
  if (!mayLeaveFor(location.pathname)) return history.pushState(null, '', address.value);
  address.value = location.pathname + location.search;
  restoreScroll();
});

export interface Route {
  /** `['pods', 'default', 'web-1']` */
  path: string[];
  query: URLSearchParams;
}

function decoded(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    // A `%` that starts no escape stands for itself.
    return segment;
  }
}

export const currentRoute = computed<Route>(() => {
  const url = new URL(address.value, location.origin);
  const path = url.pathname.slice(root.length).split('/').filter(Boolean).map(decoded);
  return { path, query: url.searchParams };
});

/** The value of a query parameter; '' if it is not set. */
export const parameter = (name: string): string => currentRoute.value.query.get(name) ?? '';

/** A signal of its own, so that links are not redrawn when another parameter changes. */
const namespaceInAddress = computed(() => parameter('namespace'));

/** Keeps the selected namespace, unless `query` has that key. */
export function linkTo(path: readonly string[], query: Record<string, string | undefined> = {}): string {
  const given = Object.entries({ namespace: namespaceInAddress.value, ...query }).filter((pair): pair is [string, string] =>
    Boolean(pair[1]),
  );
  const search = new URLSearchParams(given).toString();
  return `${root}${path.map(encodeURIComponent).join('/')}${search ? `?${search}` : ''}`;
}

export function go(link: string, { replace = false } = {}): void {
  if (!mayLeaveFor(new URL(link, location.origin).pathname)) return;
  rememberScroll();
  if (replace) history.replaceState(history.state, '', link);
  else history.pushState({ top: 0 }, '', link);
  address.value = link;
  if (!replace) scrollTo(0, 0);
}

/** Keeps a setting of the view in the address, without a new history entry. '' removes it. */
export function setParameter(name: string, value: string): void {
  const { path, query } = currentRoute.value;
  go(linkTo(path, { ...Object.fromEntries(query), [name]: value }), { replace: true });
}

/** Handles internal links. Clicks with a modifier key are left to the browser. */
export function interceptLinks(event: MouseEvent): void {
  const anchor = (event.target as Element | null)?.closest('a');
  if (!anchor || anchor.target || anchor.hasAttribute('download') || event.button !== 0) return;
  if (event.metaKey || event.ctrlKey || event.shiftKey || event.altKey || !anchor.href.startsWith(location.origin + root)) return;
  event.preventDefault();
  go(anchor.href.slice(location.origin.length));
}
