/** API access for commands: as administrator on a cluster node, or as the user of a kubeconfig. */

import { accessSync, constants, existsSync } from 'node:fs';
import type { Command } from 'commander';
import { pathsOf } from '../../config/config.ts';
import { loadConfig } from '../../config/linux/load.ts';
import { isUnknownCaError } from '../../lib/net/system-trust.ts';
import { readWhole } from '../../lib/streams/read-all.ts';
import { createHttpClient, type RemoteServer } from '../../machinery/client/http-client.ts';
import type { Api, Method } from '../../machinery/commands/api.ts';
import {
  type Cluster,
  type Context,
  type Kubeconfig,
  missingKubeconfigText,
  readKubeconfig,
  userKubeconfig,
} from '../../machinery/commands/kubeconfig/file.ts';
import { type LoginOptions, partsOf, serverOf } from '../../machinery/commands/kubeconfig/login.ts';
import { isReason } from '../../machinery/values/status.ts';
import { CliError, commandFailed, usageError } from '../terminal/errors.ts';
import { failureText } from '../terminal/failure-text.ts';
import { withConfig } from '../terminal/output.ts';
import { isInside, peerWith } from './local-cluster.ts';
import { canBeNode, hasOnlyKubeconfig, noClusterText, noteClusterChoice } from './this-host.ts';

export type { Api };

/** The identity that a command uses. */
export interface Caller {
  config?: string;
  kubeconfig?: string;
  context?: string;
}

export interface AccessOptions extends LoginOptions, Caller {
  /** Default: the context's namespace. */
  namespace?: string;
}

export const contextHelp = 'kubeconfig context to use; default: the current context';
/** These match kubectl's options of the same names. */
const callerHelp = {
  '--kubeconfig <file>': 'kubeconfig file to use, as in kubectl; also: KUBECONFIG',
  '--context <name>': contextHelp,
};
const loginHelp = {
  '--cluster <name>': "kubeconfig cluster to use; default: the context's cluster",
  '--user <name>': "kubeconfig user to use; default: the context's user",
  '--server <url>': 'URL of the API server; default: from the kubeconfig',
  '--token <token>': "bearer token to use instead of the kubeconfig's credentials",
};

/** Common options, which the reference documents once. */
export const accessHelp: readonly string[] = Object.values({ ...callerHelp, ...loginHelp });

export function withCaller(command: Command): Command {
  for (const [flags, help] of Object.entries(callerHelp)) command.option(flags, help);
  return withConfig(command);
}

export function withAccess(command: Command): Command {
  withCaller(command);
  for (const [flags, help] of Object.entries(loginHelp)) command.option(flags, help);
  return command;
}

export const namespaceDefault = "default: the context's namespace";

export const withNamespace = (command: Command, of: string): Command =>
  command.option('-n, --namespace <namespace>', `namespace of the ${of}; ${namespaceDefault}`);

const responseBytesMax = 512 << 20;

/** Closes its connections after `use`. `source`: see `openApi`. */
export async function withApi<T>(options: AccessOptions, use: (api: Api) => Promise<T>, source?: Source): Promise<T> {
  const api = openApi(options, source);
  try {
    return await use(api);
  } catch (error) {
    throw error instanceof CliError ? error : accessError(error, api);
  } finally {
    api.close();
  }
}

/** `source` is the kubeconfig to use. Default: the one in the options, else the node's, else the user's. */
export function openApi({ namespace, ...options }: AccessOptions, source = sourceOf(options)): Api & { close(): void } {
  const { context, cluster, user } = partsIn(source, options);
  const server = serverOf({ ...cluster, ...source.cluster }, user, source.environment);
  const client = createHttpClient(server);
  const stream: Api['stream'] = async (method, path, body, signal) => {
    try {
      return await client.stream(method, path, body, signal);
    } catch (error) {
      throw error instanceof CliError ? error : accessError(error, server);
    }
  };
  const request: Api['request'] = async <T>(method: Method, path: string, body?: object, timeoutMs?: number) => {
    const tooLarge = () => commandFailed('the response is too large');
    const signal = timeoutMs ? AbortSignal.timeout(timeoutMs) : undefined;
    try {
      return JSON.parse((await readWhole(await stream(method, path, body, signal), responseBytesMax, tooLarge)).toString()) as T;
    } catch (error) {
      throw signal?.aborted
        ? commandFailed(`the API server at ${server.url} did not respond within ${timeoutMs} ms`, error)
        : error;
    }
  };
  return {
    url: server.url,
    namespace: namespace ?? meant(context),
    client,
    server,
    stream,
    request,
    close: () => client.close(),
  };
}

function partsIn({ kubeconfig }: Source, options: AccessOptions) {
  const isLacking = kubeconfig.clusters.length === 0 && options.kubeconfig === undefined && !options.server;
  const why = isLacking && (missingKubeconfigText() ?? noClusterText());
  if (why) throw new CliError('NoKubeconfig', why);
  return partsOf(kubeconfig, options);
}

const meant = ({ namespace }: Context) => namespace || 'default';

export const namespaceOf = ({ namespace, ...options }: AccessOptions): string =>
  namespace ?? meant(partsIn(sourceOf(options), options).context);

export function accessError(error: unknown, { url }: Pick<RemoteServer, 'url'>): CliError {
  const fix = 'to get new ones, run kontiki kubeconfig on a node of your cluster';
  let text = failureText(error);
  if (isUnknownCaError(error))
    text = `the API server at ${url} belongs to a different cluster than these credentials: ${fix} (${text})`;
  if (isReason(error, 'Unauthorized'))
    text = `these credentials have expired or were revoked: ${fix}. For an OIDC token, kontiki logs on the node has the reason`;
  return commandFailed(text, error);
}

/** Whether the node's administrator credentials are disabled: the options name an identity, or this system has no nodes. */
export const selectsIdentity = (options: AccessOptions): boolean => !canBeNode || hasIdentityOption(options);

/** Whether a command has only the API: the options name an identity, or the user has a kubeconfig and this host is no node. */
export const isRemote = (options: AccessOptions): boolean =>
  selectsIdentity(options) || (options.config === undefined && hasOnlyKubeconfig());

export const hasIdentityOption = ({ kubeconfig, context, cluster, user, server, token }: AccessOptions): boolean =>
  [kubeconfig, context, cluster, user, server, token].some((one) => one !== undefined);

export interface Source {
  kubeconfig: Kubeconfig;
  /** Overrides the kubeconfig's cluster. */
  cluster?: Cluster;
  /** For the proxy variables. */
  environment: NodeJS.ProcessEnv;
}

export function sourceOf({ config, ...options }: AccessOptions): Source {
  const isOfPerson =
    options.kubeconfig !== undefined || (config === undefined && (process.env.KUBECONFIG || selectsIdentity(options)));
  return isOfPerson ? sourceOfUser(options) : sourceHere(config);
}

/** The node's own kubeconfig, else the user's. */
export function sourceHere(config: string | undefined): Source {
  if (!canBeNode) return sourceOfUser({});

  const ofNode = pathsOf(loadConfig(config).dataDir).kubeconfig;
  if (config === undefined) {
    // A worker has no kubeconfig.
    const choice = isReadable(ofNode) ? 'node' : 'kubeconfig';
    noteClusterChoice(choice);
    if (choice === 'kubeconfig') return sourceOfUser({});
  }
  // Inside a local cluster's network, as in `kontiki dev shell`, the host's ports on 127.0.0.1 are unreachable.
  const local = isInside() ? undefined : peerWith(config)?.peer;
  return { ...sourceOfNode(ofNode), ...(local && { cluster: { server: `https://127.0.0.1:${local.localPort}` } }) };
}

/** The cluster that `callCluster` changes: on a control-plane node, KUBECONFIG does not count. */
export function sourceOfCalls(options: AccessOptions): Source {
  if (isControlPlane(options)) return sourceHere(options.config);
  if (options.config === undefined && !selectsIdentity(options)) noteClusterChoice('kubeconfig');
  return sourceOfUser(options);
}

/** False if the options name an identity. */
export const isControlPlane = (options: AccessOptions): boolean =>
  !selectsIdentity(options) && existsSync(pathsOf(loadConfig(options.config).dataDir).kubeconfig);

/** `file` is a node's own kubeconfig. The node is reached directly. */
export function sourceOfNode(file: string): Source {
  if (!isReadable(file))
    throw usageError(`cannot read the kubeconfig ${file}: run this as root on a control-plane node, or pass --kubeconfig`);
  return { kubeconfig: readKubeconfig(file), environment: {} };
}

/** The kubeconfig that kubectl would use. */
export function sourceOfUser({ kubeconfig: named }: AccessOptions): Source {
  return { kubeconfig: named === undefined ? userKubeconfig() : readKubeconfig(named), environment: process.env };
}

export function isReadable(file: string): boolean {
  try {
    accessSync(file, constants.R_OK);
    return true;
  } catch {
    return false;
  }
}
