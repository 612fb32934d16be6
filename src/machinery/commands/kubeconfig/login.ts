/** Resolves a kubeconfig's cluster and user: its current context, or the options' overrides. */

import { readFileSync } from 'node:fs';
import type { AgentOptions } from 'node:https';
import { isIP } from 'node:net';
import { checkServerIdentity } from 'node:tls';
import { errorMessage } from '../../../lib/errors.ts';
import { agentThrough } from '../../../lib/http/agent.ts';
import { proxyFor } from '../../../lib/net/proxy.ts';
import { trustSystemCas } from '../../../lib/net/system-trust.ts';
import type { Credentials, RemoteServer } from '../../client/http-client.ts';
import { CliError, commandFailed, usageError } from '../errors.ts';
import { credentialsBy } from './exec-plugin.ts';
import type { Cluster, Context, Kubeconfig, User } from './file.ts';

/** Named like kubectl's options. */
export interface LoginOptions {
  context?: string;
  cluster?: string;
  user?: string;
  server?: string;
  token?: string;
}

/** Throws CliError: 'NoKubeconfig' when it selects no cluster, 'Usage' when a part is missing. */
export function partsOf(
  { contexts, clusters, users, ...rest }: Kubeconfig,
  wanted: LoginOptions,
): { context: Context; cluster: Cluster; user: User } {
  const name = wanted.context ?? rest['current-context'];
  const context = name ? named('context', contexts, name).context : {};
  const [of, as] = [wanted.cluster ?? context.cluster, wanted.user ?? context.user];
  const cluster = { ...(of ? named('cluster', clusters, of).cluster : {}) };
  // The TLS server name belonged to the overridden server.
  if (wanted.server) Object.assign(cluster, { server: wanted.server, 'tls-server-name': undefined });
  if (!cluster.server && !name && contexts.length > 0) {
    const names = contexts.map((one) => one.name).join(', ');
    throw usageError(`the kubeconfig has no current context: choose one with --context; it has ${names}`);
  }
  if (!cluster.server) {
    const fix = 'run this as root on a control-plane node, or pass --kubeconfig';
    throw new CliError('NoKubeconfig', `no kubeconfig defines a cluster: ${fix}`);
  }
  // An explicit token replaces all other credentials of the kubeconfig.
  const user = wanted.token ? { token: wanted.token } : as ? named('user', users, as).user : {};
  return { context, cluster, user };
}

function named<T extends { name: string }>(what: string, all: readonly T[], name: string): T {
  const found = all.find((one) => one.name === name);
  if (found) return found;
  const others = all.length > 0 ? `it has ${all.map((one) => one.name).join(', ')}` : 'it has none';
  throw usageError(`the kubeconfig has no ${what} ${name}: ${others}`);
}

/** `environment` has the proxy variables. Throws CliError. */
export function serverOf(cluster: Cluster, user: User, environment: NodeJS.ProcessEnv = {}): RemoteServer {
  const { server = '', 'insecure-skip-tls-verify': unchecked } = cluster;
  const url = urlOf(server.includes('://') ? server : `https://${server}`, 'server');
  const ca = caOf(cluster);
  if (ca && unchecked) {
    throw usageError(`the kubeconfig sets both a CA and insecure-skip-tls-verify for ${url.href}: remove one`);
  }
  if (!ca && !unchecked) trustSystemCas();
  const proxy = cluster['proxy-url'] ? urlOf(cluster['proxy-url'], 'proxy-url') : proxyFor(url, environment);
  const name = cluster['tls-server-name'] ?? '';
  const byAddress = addressCheck(name.replace(/^\[(.*)\]$/, '$1'));
  return {
    url: url.href.replace(/\/$/, ''),
    ca,
    cert: contentOf(user['client-certificate-data'], user['client-certificate']),
    key: contentOf(user['client-key-data'], user['client-key']),
    servername: byAddress ? '' : name || undefined,
    ...(unchecked && { rejectUnauthorized: false }),
    ...((proxy || byAddress) && { agent: agentThrough(proxy, url, { keepAlive: true, ...byAddress }) }),
    credentials: credentialsOf(user, ca ? { ...cluster, 'certificate-authority-data': base64(ca) } : cluster),
  };
}

/**
 * SNI cannot carry an IP address (RFC 6066, 3), but a certificate can. The check is an option of the agent, since Node.js reuses
 * no connection of a request that brings its own.
 */
function addressCheck(name: string): AgentOptions | undefined {
  return isIP(name) ? { checkServerIdentity: (_, certificate) => checkServerIdentity(name, certificate) } : undefined;
}

export const caOf = (cluster: Cluster): string | undefined =>
  contentOf(cluster['certificate-authority-data'], cluster['certificate-authority']);

function urlOf(text: string, key: string): URL {
  const url = URL.parse(text);
  // It may contain a password.
  if (!url) throw usageError(`the kubeconfig's ${key} is not a URL`);
  return url;
}

const base64 = (text: string) => Buffer.from(text).toString('base64');

function contentOf(data: string | undefined, file: string | undefined): string | undefined {
  if (data) return Buffer.from(data, 'base64').toString();
  return file ? readFileSync(file, 'utf8') : undefined;
}

function credentialsOf(user: User, cluster: Cluster): () => Promise<Credentials> {
  const others = impersonation(user);
  const byPlugin = user.exec && !user.token && !user.tokenFile ? credentialsBy(user.exec, cluster) : undefined;
  return async () => {
    const { headers, ...certificate } = (await byPlugin?.()) ?? {};
    const authorization = authorizationOf(user);
    return { ...certificate, headers: { ...(authorization && { authorization }), ...headers, ...others } };
  };
}

function authorizationOf({ token, tokenFile, username, password = '', 'auth-provider': provider }: User): string | undefined {
  const bearer = (tokenFile && tokenIn(tokenFile, token)) || token || (provider && tokenOf(provider));
  if (bearer) return `Bearer ${bearer}`;
  return username ? `Basic ${base64(`${username}:${password}`)}` : undefined;
}

/** Read on each use, since tokens are rotated. `otherwise` is the fallback if the file is unreadable. */
function tokenIn(file: string, otherwise: string | undefined): string | undefined {
  try {
    return readFileSync(file, 'utf8').trim();
  } catch (error) {
    if (otherwise) return otherwise;
    throw usageError(`cannot read the kubeconfig's tokenFile: ${errorMessage(error)}`, error);
  }
}

/** kubectl renews such a token and writes it into the kubeconfig. */
function tokenOf({ name, config }: NonNullable<User['auth-provider']>): string {
  const token = name === 'oidc' ? config?.['id-token'] : undefined;
  const { exp = 0 } = token
    ? (JSON.parse(Buffer.from(token.split('.')[1] ?? '', 'base64url').toString()) as { exp?: number })
    : {};
  if (token && exp * 1_000 > Date.now()) return token;
  const fix = name === 'oidc' ? 'run kubectl version to refresh it' : 'kubectl no longer supports it either; use an exec plugin';
  throw commandFailed(`the kubeconfig has no valid token for its auth-provider ${name}: ${fix}`);
}

/** Impersonation settings must be honored, or the request would run with the caller's own permissions. */
function impersonation(user: User): Record<string, string | string[]> {
  const { as, 'as-uid': uid, 'as-groups': groups, 'as-user-extra': extra } = user;
  return {
    ...(as && { 'impersonate-user': as }),
    ...(uid && { 'impersonate-uid': uid }),
    ...(groups?.length && { 'impersonate-group': groups }),
    ...Object.fromEntries(
      Object.entries(extra ?? {}).map(([key, values]) => [`impersonate-extra-${encodeURIComponent(key.toLowerCase())}`, values]),
    ),
  };
}
