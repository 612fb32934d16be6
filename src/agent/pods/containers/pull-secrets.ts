/** Extracts registry credentials from a pod's pull secrets. Pure. */

import type { Keyring, PullCredentials, Reference } from '../../../images/index.ts';
import { tryParse } from '../../../lib/collections/json.ts';
import type { PullSecretFit } from '../../../machinery/diagnosis/findings.ts';
import type { Secret } from '../../../machinery/kinds/types.ts';

interface RegistryEntry {
  username?: unknown;
  password?: unknown;
  auth?: unknown;
}

/**
 * The credentials for an image and for the mirrors of its registry. Keys with a path apply to images below it and precede those of the
 * whole registry; `*` in a host matches part of its name. Secrets of other types and malformed ones are ignored.
 */
export function pullCredentials(secrets: readonly (Secret | undefined)[], image: Reference): Keyring {
  const found = secrets.flatMap((secret) =>
    Object.entries(registriesOf(secret)).flatMap(([key, entry]) => {
      const { host, path } = parseRegistryKey(key);
      const isOwn = matches(host, image.domain);
      const credentials = credentialsOf(entry, secret?.metadata?.uid);
      if (!credentials || (isOwn && !`${image.path}/`.startsWith(path))) return [];
      return [{ host: isOwn ? image.domain : host, path, credentials }];
    }),
  );
  const keyring = new Map<string, PullCredentials[]>();
  for (const { host, credentials } of found.sort((a, b) => b.path.length - a.path.length)) {
    keyring.set(host, [...(keyring.get(host) ?? []), credentials]);
  }
  return keyring;
}

export function pullSecretFit(secret: Secret | undefined, image: Reference): PullSecretFit {
  if (!secret) return { fit: 'missing' };
  if (!pullCredentials([secret], image).has(image.domain)) return { fit: 'other-registry' };

  // The key goes into an Event and a shell command, so it must be a plain address.
  const [server = '', ...others] = Object.keys(registriesOf(secret));
  const isRenewable = secret.type === 'kubernetes.io/dockerconfigjson' && !secret.immutable && others.length === 0;
  return isRenewable && /^[\w.:/-]+$/.test(server) ? { fit: 'matching', server } : { fit: 'matching' };
}

function registriesOf(secret: Secret | undefined): Record<string, RegistryEntry> {
  const current = secret?.data?.['.dockerconfigjson'];
  const dockercfg = secret?.data?.['.dockercfg'];
  const text = current ?? dockercfg;
  if (!text) return {};
  // Like Kubernetes, continue without the credentials of a malformed secret; the registry then reports what is missing.
  const parsed = tryParse(Buffer.from(text, 'base64').toString('utf8')) as Record<string, unknown> | null | undefined;
  return ((current ? parsed?.auths : parsed) ?? {}) as Record<string, RegistryEntry>;
}

/** Keys are hosts or URLs, with or without a path. Docker Hub has several names. An API version path is ignored. */
function parseRegistryKey(key: string): { host: string; path: string } {
  const [host = '', ...rest] = key.replace(/^https?:\/\//, '').split('/');
  const path = rest.filter(Boolean);
  if (/^v[12]$/.test(path[0] ?? '')) path.shift();
  const isHub = host === 'index.docker.io' || host === 'registry-1.docker.io';
  return { host: isHub ? 'docker.io' : host, path: path.map((part) => `${part}/`).join('') };
}

function matches(pattern: string, host: string): boolean {
  const [labels, others] = [pattern.split('.'), host.split('.')];
  return labels.length === others.length && labels.every((label, index) => matchesLabel(label, others[index] as string));
}

/** Takes the first match of each part between asterisks, so no pattern causes backtracking. */
function matchesLabel(pattern: string, label: string): boolean {
  const [start = '', ...parts] = pattern.split('*');
  const end = parts.pop();
  if (end === undefined) return pattern === label;
  if (!label.startsWith(start) || !label.endsWith(end)) return false;
  let at = start.length;
  for (const part of parts) {
    const found = label.indexOf(part, at);
    if (found < 0) return false;
    at = found + part.length;
  }
  return at <= label.length - end.length;
}

const textOf = (value: unknown): string => (value === undefined || typeof value === 'object' ? '' : String(value));

/** `auth` overrides the other two fields, which some tools write as empty strings. If all are empty, there are no credentials. */
function credentialsOf(entry: RegistryEntry | null, secret: string | undefined): PullCredentials | undefined {
  const [username, password] = [textOf(entry?.username), textOf(entry?.password)];
  const decoded = Buffer.from(textOf(entry?.auth), 'base64').toString('utf8');
  const colon = decoded.indexOf(':');
  const found = colon < 0 ? { username, password } : { username: decoded.slice(0, colon), password: decoded.slice(colon + 1) };
  return found.username || found.password ? { ...found, ...(secret && { secret }) } : undefined;
}
