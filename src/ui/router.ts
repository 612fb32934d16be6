/** The router: the current URL as a signal, and client-side navigation. */
import { computed, signal } from '@preact/signals';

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
});

export interface Route {
  /** `['pods', 'default', 'web-1']` */
  path: string[];
  query: URLSearchParams;
}

export const currentRoute = computed<Route>(() => {
  const url = new URL(address.value, location.origin);
  const path = url.pathname.slice(root.length).split('/').filter(Boolean).map(decodeURIComponent);
  return { path, query: url.searchParams };
});

export function linkTo(path: readonly string[], query: Record<string, string | undefined> = {}): string {
  const given = Object.entries(query).filter((pair): pair is [string, string] => Boolean(pair[1]));
  const search = new URLSearchParams(given).toString();
  return `${root}${path.map(encodeURIComponent).join('/')}${search ? `?${search}` : ''}`;
}

export function go(link: string, { replace = false } = {}): void {
  if (!mayLeaveFor(new URL(link, location.origin).pathname)) return;
  if (replace) history.replaceState(null, '', link);
  else history.pushState(null, '', link);
  address.value = link;
  if (!replace) scrollTo(0, 0);
}

/** Handles internal links. Clicks with a modifier key are left to the browser. */
export function interceptLinks(event: MouseEvent): void {
  const anchor = (event.target as Element | null)?.closest('a');
  if (!anchor || anchor.target || anchor.hasAttribute('download') || event.button !== 0) return;
  if (event.metaKey || event.ctrlKey || event.shiftKey || event.altKey || !anchor.href.startsWith(location.origin + root)) return;
  event.preventDefault();
  go(anchor.href.slice(location.origin.length));
}
