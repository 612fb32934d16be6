/** Requests about a namespace's imported images, and the names in them. */
import { json } from 'node:stream/consumers';
import { parseReference } from '../../images/index.ts';
import { importedDomain, namespaceOfImage } from '../../machinery/pods/imported-images.ts';
import { StatusError } from '../../machinery/values/status.ts';
import type { Api } from '../client/api-access.ts';
import { commandFailed, usageError } from '../terminal/errors.ts';

export interface ImagesTarget {
  api: Api;
  /** Undefined: all. */
  namespace: string | undefined;
  signal?: AbortSignal;
}

/** Longer than the server's own limit. After it the connection counts as lost. */
const responseMs = 90_000;

/** The server's response that caused the error, if any. */
export function statusOf(error: unknown): StatusError | undefined {
  return error instanceof Error && error.cause instanceof StatusError ? error.cause : undefined;
}

/** A request with a body is a POST. */
export async function requestImages<T>(
  { api, namespace, signal }: ImagesTarget,
  path: string,
  parameters: Record<string, string> = {},
  body?: object,
): Promise<T> {
  const query = new URLSearchParams(parameters);
  if (namespace !== undefined) query.set('namespace', namespace);
  const until = AbortSignal.any([AbortSignal.timeout(responseMs), ...(signal ? [signal] : [])]);

  try {
    return (await json(await api.stream(body ? 'POST' : 'GET', `${path}?${query}`, body, until))) as T;
  } catch (error) {
    // A server without these paths refuses them with details that name no object or resource.
    const { code = 0, details } = statusOf(error)?.status ?? {};
    const isUnknownPath = [403, 404].includes(code) && details !== undefined && Object.keys(details).length === 0;
    if (!isUnknownPath) throw error;
    throw commandFailed(
      `the API server at ${api.url} cannot store images: upgrade Kontiki, or run this as root on a node`,
      error,
    );
  }
}

/** The repository within a namespace, which has no registry host, and the tag or digest. */
export function importedName(name: string): { repository: string; version: string } {
  const { domain, path, tag = 'latest', digest = tag } = parseReference(name);
  if (domain === importedDomain) return { repository: path.slice(path.indexOf('/') + 1), version: digest };
  return { repository: domain === 'docker.io' ? path.replace(/^library\//, '') : path, version: digest };
}

/** A full name must not silently mean the image of another namespace. */
export function requireNamespace(name: string, namespace: string): void {
  const named = namespaceOfImage(name) ?? namespace;
  if (named !== namespace) throw usageError(`${name} is not in namespace ${namespace}: add -n ${named}`);
}
