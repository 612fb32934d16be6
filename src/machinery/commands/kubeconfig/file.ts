/** Reads kubeconfigs as kubectl does. Source: Kubernetes documentation, "Organizing Cluster Access Using kubeconfig Files". */

import { accessSync, existsSync, readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { delimiter, dirname, join, resolve, sep } from 'node:path';
import { errorCode, errorMessage } from '../../../lib/errors.ts';
import { readYaml } from '../../bodies/yaml-text.ts';
import { usageError } from '../errors.ts';

export interface Cluster {
  server?: string;
  'certificate-authority'?: string;
  'certificate-authority-data'?: string;
  'insecure-skip-tls-verify'?: boolean;
  'tls-server-name'?: string;
  'proxy-url'?: string;
  extensions?: { name: string; extension: unknown }[] | null;
}

export interface ExecPlugin {
  command: string;
  args?: string[] | null;
  env?: { name: string; value: string }[] | null;
  apiVersion?: string;
  installHint?: string;
  provideClusterInfo?: boolean;
  interactiveMode?: 'Never' | 'IfAvailable' | 'Always';
}

export interface User {
  'client-certificate'?: string;
  'client-certificate-data'?: string;
  'client-key'?: string;
  'client-key-data'?: string;
  token?: string;
  tokenFile?: string;
  username?: string;
  password?: string;
  exec?: ExecPlugin | null;
  'auth-provider'?: { name?: string; config?: Record<string, string> | null } | null;
  as?: string;
  'as-uid'?: string;
  'as-groups'?: string[] | null;
  'as-user-extra'?: Record<string, string[]> | null;
}

export interface Context {
  cluster?: string;
  user?: string;
  namespace?: string;
}

/** Unlisted keys are preserved. */
export interface Kubeconfig {
  'current-context'?: string;
  contexts: { name: string; context: Context }[];
  clusters: { name: string; cluster: Cluster }[];
  users: { name: string; user: User }[];
}

/** The kubeconfig that kubectl would use. Throws CliError 'Usage'. */
export function userKubeconfig(): Kubeconfig {
  const files = ownKubeconfigs();
  return (files.length > 0 ? readKubeconfigs(files) : kubeconfigOfPod()) ?? { contexts: [], clusters: [], users: [] };
}

/** The user's kubeconfig files; `KUBECONFIG` may name several. Empty if there are none. */
export function ownKubeconfigs(): string[] {
  const named = (process.env.KUBECONFIG ?? '').split(delimiter).filter((file) => file !== '');
  const usual = join(homedir(), '.kube/config');
  return named.length > 0 ? named : existsSync(usual) ? [usual] : [];
}

/** Merges several files: the first with a name or value wins. A missing file counts as empty. Throws CliError 'Usage'. */
export function readKubeconfigs(files: readonly string[]): Kubeconfig {
  const read = files.filter((file) => !isMissing(file)).map(readKubeconfig);
  return {
    'current-context': read.map((one) => one['current-context']).find((name) => name),
    contexts: firstOfEach(read.flatMap(({ contexts }) => contexts)),
    clusters: firstOfEach(read.flatMap(({ clusters }) => clusters)),
    users: firstOfEach(read.flatMap(({ users }) => users)),
  };
}

/** Undefined if `KUBECONFIG` is not set, or if one of its files exists. */
export function missingKubeconfigText(): string | undefined {
  const files = ownKubeconfigs();
  if (files.length === 0 || !files.every(isMissing)) return undefined;
  return `KUBECONFIG names ${files.join(' and ')}, which ${files.length === 1 ? 'does' : 'do'} not exist: correct the path`;
}

function isMissing(file: string): boolean {
  try {
    accessSync(file);
    return false;
  } catch (error) {
    return errorCode(error) === 'ENOENT';
  }
}

const firstOfEach = <T extends { name: string }>(all: readonly T[]): T[] =>
  [...Map.groupBy(all, ({ name }) => name).values()].map(([first]) => first!);

/** Throws CliError 'Usage'. */
export function readKubeconfig(file: string): Kubeconfig {
  try {
    return kubeconfigIn(readFileSync(file), dirname(file));
  } catch (error) {
    const why = errorCode(error) === 'ENOENT' ? 'the file does not exist' : errorMessage(error);
    throw usageError(`cannot read the kubeconfig ${file}: ${why}`, error);
  }
}

/** Reads a kubeconfig from YAML or JSON. Paths become absolute: they are relative to `dir`. */
export function kubeconfigIn(text: Uint8Array | string, dir = ''): Kubeconfig {
  const content = readYaml(text).value ?? {};
  if (typeof content !== 'object' || Array.isArray(content)) throw new Error('it is not a YAML mapping');
  const value = content as Record<string, unknown>;
  const listed = <T>(key: string, part: string) =>
    (Array.isArray(value[key]) ? value[key] : []).map((one: Record<string, unknown>) => ({
      ...one,
      [part]: one[part] ?? {},
    })) as T[];
  const clusters = listed<Kubeconfig['clusters'][0]>('clusters', 'cluster');
  const users = listed<Kubeconfig['users'][0]>('users', 'user');
  for (const { cluster } of clusters) withPaths(cluster, ['certificate-authority'], dir);
  for (const { user } of users) {
    withPaths(user, ['client-certificate', 'client-key', 'tokenFile'], dir);
    // Without a slash it is on the PATH.
    if (user.exec?.command?.includes(sep)) withPaths(user.exec, ['command'], dir);
  }
  return { ...value, contexts: listed('contexts', 'context'), clusters, users };
}

function withPaths<Key extends string>(holder: { [key in Key]?: string }, keys: readonly Key[], dir: string): void {
  for (const key of keys) if (holder[key]) holder[key] = resolve(dir, holder[key]);
}

const accountDir = '/var/run/secrets/kubernetes.io/serviceaccount';

/** The kubeconfig of a pod's service account, for a command in that pod. */
export function kubeconfigOfPod(): Kubeconfig | undefined {
  const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port = '443' } = process.env;
  if (!host || !existsSync(`${accountDir}/token`)) return undefined;
  const server = `https://${host.includes(':') ? `[${host}]` : host}:${port}`;
  const namespace = readFileSync(`${accountDir}/namespace`, 'utf8').trim();
  return {
    'current-context': 'pod',
    contexts: [{ name: 'pod', context: { cluster: 'pod', user: 'pod', namespace } }],
    clusters: [{ name: 'pod', cluster: { server, 'certificate-authority': `${accountDir}/ca.crt` } }],
    users: [{ name: 'pod', user: { tokenFile: `${accountDir}/token` } }],
  };
}
