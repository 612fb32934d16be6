/** Administrators' calls. On a control-plane node the daemon responds. Elsewhere they go through the API, with the user's kubeconfig. */

import { existsSync } from 'node:fs';
import { pathsOf } from '../../config/config.ts';
import { loadConfig } from '../../config/linux/load.ts';
import { errorCode } from '../../lib/errors.ts';
import { missingKubeconfigText } from '../../machinery/commands/kubeconfig/file.ts';
import { isReason } from '../../machinery/values/status.ts';
import { decodeCallResponse, encodeCallRequest, needsControlPlaneCodec } from '../../rpc/codecs.ts';
import type { CallArguments } from '../../rpc/control-client.ts';
import type { ByteStream, JsonCall, ResponseOf, StreamCall } from '../../rpc/table.ts';
import { CliError, commandFailed } from '../terminal/errors.ts';
import { socketOf } from '../terminal/output.ts';
import { type AccessOptions, type Api, accessError, openApi, selectsIdentity, sourceOfUser, withApi } from './api-access.ts';
import { needsAdministrator } from './cluster-rights.ts';
import { callDaemon, requestStream } from './control-client.ts';
import { noteClusterChoice } from './this-host.ts';

export const controlPath = '/kontiki/control';

/** Works like `callDaemon`. */
export type ClusterCall = <Name extends JsonCall>(name: Name, ...rest: CallArguments<Name>) => Promise<ResponseOf<Name>>;

/** Calls that follow each other share a connection, so that they reach the same node behind a load balancer, too. */
export async function withCluster<R>(options: AccessOptions, use: (call: ClusterCall) => Promise<R>): Promise<R> {
  let api: ReturnType<typeof openApi> | undefined;
  const call: ClusterCall = <Name extends JsonCall>(name: Name, ...rest: CallArguments<Name>) =>
    daemonOr(
      options,
      () => callDaemon(socketOf(options.config), name, ...rest),
      async () => {
        api ??= openApi(options, sourceOfUser(options));
        return callApi(api, name, rest);
      },
    );
  try {
    return await use(call);
  } finally {
    api?.close();
  }
}

export const callCluster = <Name extends JsonCall>(options: AccessOptions, name: Name, ...rest: CallArguments<Name>) =>
  withCluster(options, (call) => call(name, ...rest));

/** Like `callCluster`. `argumentsFor` gets the URL at which the caller reaches the API; undefined if this node's daemon responds. */
export function callClusterAt<Name extends JsonCall>(
  options: AccessOptions,
  name: Name,
  argumentsFor: (apiUrl: string | undefined) => CallArguments<Name>,
): Promise<ResponseOf<Name>> {
  return daemonOr(
    options,
    () => callDaemon(socketOf(options.config), name, ...argumentsFor(undefined)),
    () => withApi(options, (api) => callApi(api, name, argumentsFor(api.url)), sourceOfUser(options)),
  );
}

/** Only through the API, for a command that also uses it otherwise. */
export async function callApi<Name extends JsonCall>(api: Api, name: Name, rest: CallArguments<Name>): Promise<ResponseOf<Name>> {
  const [body, timeoutMs] = rest;
  const request = { call: name, body: encodeCallRequest(name, body) };
  return decodeCallResponse(name, await api.request('POST', controlPath, request, timeoutMs).catch(refusedBy(api)));
}

export async function streamFromCluster(options: AccessOptions, name: StreamCall): Promise<ByteStream> {
  return daemonOr(
    options,
    () => requestStream(socketOf(options.config), name),
    () => streamFrom(openApi(options, sourceOfUser(options)), { call: name }),
  );
}

async function streamFrom(api: Api & { close(): void }, order: object): Promise<AsyncIterable<Uint8Array>> {
  try {
    const response = await api.stream('POST', controlPath, order);
    return response.once('close', () => api.close()) as AsyncIterable<Uint8Array>;
  } catch (error) {
    api.close();
    return refusedBy(api)(error);
  }
}

/** The kubeconfig may point to another Kubernetes distribution, which only returns "not found". */
export const refusedBy =
  ({ url }: Api) =>
  (error: unknown): never => {
    if (!(error instanceof CliError)) throw accessError(error, { url });
    const { cause } = error;
    // A refused path means nothing to the user, unlike a refused kind.
    if (isReason(cause, 'Forbidden'))
      throw commandFailed(
        cause.status.details?.kind ? `${error.message}: this needs the role cluster-admin` : needsAdministrator(),
        cause,
      );
    if (!isReason(cause, 'NotFound') || cause.status.details?.name) throw error;
    const fix = 'choose another cluster with --context, or run this as root on one of its nodes';
    throw commandFailed(`the API server at ${url} is not Kontiki: ${fix}`, error);
  };

async function daemonOr<T>(options: AccessOptions, ofDaemon: () => Promise<T>, ofApi: () => Promise<T>): Promise<T> {
  if (selectsIdentity(options)) return ofApi();
  try {
    const response = await ofDaemon();
    if (options.config === undefined) noteClusterChoice('node');
    return response;
  } catch (error) {
    const choice = error instanceof CliError && isForOthers(error, options) ? 'kubeconfig' : 'node';
    if (options.config === undefined) noteClusterChoice(choice);
    if (!(error instanceof CliError) || choice === 'node') throw error;
    return ofApi().catch((other: unknown) => {
      throw errorCode(other) === 'NoKubeconfig' ? withFix(error) : other;
    });
  }
}

export function withFix(error: CliError): CliError {
  if (error.code !== 'NeedsControlPlane') return error;
  const { nodes = [] } = needsControlPlaneCodec.decode<{ nodes?: string[] }>(error.fields);
  const where = nodes.length > 0 ? `run it on ${nodes.join(' or ')}` : 'run it on a control-plane node';
  const missing = missingKubeconfigText();
  const fix = `${where}, or as an administrator with KUBECONFIG=FILE${missing ? `; ${missing}` : ''}`;
  return new CliError('NeedsControlPlane', `${error.message}: ${fix}`);
}

/** On a member whose daemon has stopped, a command must not fall back to another cluster. */
function isForOthers({ code }: CliError, { config }: AccessOptions): boolean {
  if (code === 'NeedsControlPlane') return true;
  if (config !== undefined) return false;
  return code === 'NotRoot' || (code === 'DaemonNotRunning' && !existsSync(pathsOf(loadConfig(config).dataDir).identity));
}
