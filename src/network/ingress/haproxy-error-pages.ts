/** Generates the backend rules and the error-pages.lua table that replace error responses with a Service's pages. Pure. */
import { backendName } from '../../routing/backend-name.ts';
import type { ErrorPage, RoutedBackend } from '../../routing/model.ts';
import { luaText } from './haproxy-lua.ts';
import type { HaproxySettings } from './haproxy-settings.ts';
import { subrequestServerName, subrequestSocketPath } from './haproxy-sign-in.ts';

export const errorPagesFile = 'error-page-lists.lua';

const listName = (pages: readonly ErrorPage[]) => backendName(['error-pages'], pages);

/** `first` must come before the rules that change the request, and `last` after those that respond to it. */
export function errorPageLines(
  pages: readonly ErrorPage[] | undefined,
  sockets: Pick<HaproxySettings, 'inner'>,
): { first: string[]; last: string[] } {
  if (!pages) return { first: [], last: [] };
  const acls = pages.map(
    ({ statuses }) => `acl has_page status ${statuses.map(({ first, last }) => `${first}:${last}`).join(' ')}`,
  );
  return {
    first: [`http-request lua.error-pages ${listName(pages)} ${subrequestSocketPath(sockets)}`],
    // Response rules do not see haproxy's own 503.
    last: ['http-request lua.error-page 503 if { nbsrv() eq 0 }', ...acls, 'http-response lua.error-page - if has_page'],
  };
}

/** Empty when no backend has error pages. */
export function errorPagesText(backends: readonly RoutedBackend[]): string {
  const lists = backends.flatMap(({ backendOptions: { errorPages } }) => (errorPages ? [errorPages] : []));
  const entries = lists.map((pages) => [
    listName(pages),
    pages.map((page) => ({ ...page, server: subrequestServerName(page.server) })),
  ]);
  return lists.length === 0 ? '' : `errorPageLists = ${luaText(Object.fromEntries(entries))}\n`;
}
