/** Paginates long lists, so that the first rows appear early and no response blocks the browser. */
import { call, type RequestOptions } from './call.ts';

const pageSize = 500;

export const withQuery = (path: string, query: Record<string, string>) =>
  `${path}${path.includes('?') ? '&' : '?'}${new URLSearchParams(query)}`;

export async function* pagesOf<T extends { metadata: { continue?: string } }>(
  path: string,
  options: RequestOptions,
): AsyncGenerator<T> {
  let next: string | undefined;
  do {
    const page = await call<T>(withQuery(path, { limit: String(pageSize), ...(next && { continue: next }) }), options);
    yield page;
    next = page.metadata.continue;
  } while (next);
}
