/**
 * Calls of administrators. On a machine of the control plane its daemon answers. Elsewhere the API is asked, with the kubeconfig of whoever
 * types the command: a worker may not do it, and other computers have no daemon.
 */

import { existsSync } from 'node:fs';
import { loadConfig, pathsOf } from '../../config/config.ts';
import { errorCode } from '../../lib/errors.ts';
import { isReason } from '../../machinery/status.ts';
import { CliError } from '../terminal/errors.ts';
import { socketOf } from '../terminal/output.ts';
import { type AccessOptions, type Api, accessError, namesPerson, openApi, sourceOfPerson } from './api-access.ts';
import { callDaemon, streamFromDaemon } from './control-client.ts';

const controlPath = '/kontiki/control';

/** Works like `callDaemon`. */
export type ClusterCall = <T>(method: string, path: string, body?: unknown, timeoutMs?: number) => Promise<T>;

/** Calls that follow each other share a connection, so that they reach the same machine behind a load balancer, too. */
export async function withCluster<R>(options: AccessOptions, use: (call: ClusterCall) => Promise<R>): Promise<R> {
  let api: ReturnType<typeof openApi> | undefined;
  const call: ClusterCall = <T>(method: string, path: string, body?: unknown, timeoutMs?: number) =>
    daemonOr(
      options,
      () => callDaemon<T>(socketOf(options.config), method, path, body, timeoutMs),
      async () => {
        api ??= openApi(options, sourceOfPerson(options));
        return api.ask<T>('POST', controlPath, { call: `${method} ${path}`, body }).catch(refusedBy(api));
      },
    );
  try {
    return await use(call);
  } finally {
    api?.close();
  }
}

export const callCluster = <T>(options: AccessOptions, ...asked: Parameters<ClusterCall>): Promise<T> =>
  withCluster(options, (call) => call<T>(...asked));

/** Works like `streamFromDaemon`. */
export async function streamFromCluster(
  options: AccessOptions,
  method: string,
  path: string,
): Promise<AsyncIterable<Uint8Array>> {
  return daemonOr(
    options,
    () => streamFromDaemon(socketOf(options.config), method, path),
    () => streamFrom(openApi(options, sourceOfPerson(options)), { call: `${method} ${path}` }),
  );
}

async function streamFrom(api: Api & { close(): void }, order: object): Promise<AsyncIterable<Uint8Array>> {
  try {
    const answer = await api.stream('POST', controlPath, order);
    return answer.once('close', () => api.close()) as AsyncIterable<Uint8Array>;
  } catch (error) {
    api.close();
    return refusedBy(api)(error);
  }
}

/** A kubeconfig may well lead to another Kubernetes, which says only that it has not found something. */
const refusedBy =
  ({ url }: Api) =>
  (error: unknown): never => {
    if (!(error instanceof CliError)) throw accessError(error, { url });
    const { cause } = error;
    if (!isReason(cause, 'NotFound') || cause.status.details?.name) throw error;
    const cure = 'choose another cluster with --context, or run this as root on one of its nodes';
    throw new CliError('CommandFailed', `the API server at ${url} is not Kontiki 0.2.0 or later: ${cure}`, {}, error);
  };

async function daemonOr<T>(options: AccessOptions, ofDaemon: () => Promise<T>, ofApi: () => Promise<T>): Promise<T> {
  if (namesPerson(options)) return ofApi();
  try {
    return await ofDaemon();
  } catch (error) {
    if (!(error instanceof CliError) || !isForOthers(error, options)) throw error;
    return ofApi().catch((other: unknown) => {
      throw errorCode(other) === 'NoKubeconfig' ? withCure(error) : other;
    });
  }
}

function withCure(error: CliError): CliError {
  if (error.code !== 'NeedsControlPlane') return error;
  const { machines = [] } = error.fields as { machines?: string[] };
  const where = machines.length > 0 ? `run it on ${machines.join(' or ')}` : 'run it on a control-plane node';
  return new CliError('NeedsControlPlane', `${error.message}: ${where}, or as an administrator with KUBECONFIG=FILE`);
}

/** A member whose daemon has stopped is not meant to order another cluster about. */
function isForOthers({ code }: CliError, { config }: AccessOptions): boolean {
  if (code === 'NeedsControlPlane') return true;
  if (config !== undefined) return false;
  return code === 'NotRoot' || (code === 'DaemonNotRunning' && !existsSync(pathsOf(loadConfig(config).dataDir).identity));
}
