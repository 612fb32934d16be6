/** For the commands that query this host's daemon on a node, and a control-plane node through the API elsewhere. */
import { existsSync } from 'node:fs';
import { type NodeConfig, pathsOf } from '../../config/config.ts';
import { runningDaemon } from '../../data-dir/cli.ts';
import { tolerating } from '../../lib/errors.ts';
import { isReason } from '../../machinery/values/status.ts';
import { decodeCallResponse } from '../../rpc/codecs.ts';
import type { DaemonStatus } from '../../rpc/messages/status.ts';
import { commandFailed } from '../terminal/errors.ts';
import { type AccessOptions, type Api, isReadable, openApi, selectsIdentity, sourceOfUser } from './api-access.ts';
import { controlPath } from './cluster-call.ts';
import { needsAdministrator } from './cluster-rights.ts';
import { noteClusterChoice, userCluster } from './this-host.ts';

/** As long as a node's own command waits for its daemon. */
const statusTimeoutMs = 20_000;

/** False for users other than root. A node that is joining has no identity yet, and one whose disk is missing has only its note. */
export function isNode({ dataDir, noteFile }: NodeConfig): boolean {
  const paths = pathsOf(dataDir);
  if (existsSync(paths.identity) || isReadable(noteFile)) return true;
  return tolerating(['EACCES'], () => runningDaemon(paths)) !== undefined;
}

/** The API of the user's kubeconfig. Undefined if this host is meant, or if there is none. Its idle connections keep no process alive. */
export function apiUnless(isLocal: () => boolean, options: AccessOptions): Api | undefined {
  const open = () => openApi(options, sourceOfUser(options));
  if (selectsIdentity(options)) return open();
  if (options.config !== undefined) return undefined;

  const isRemote = !isLocal() && userCluster() !== undefined;
  noteClusterChoice(isRemote ? 'kubeconfig' : 'node');
  return isRemote ? open() : undefined;
}

/** A `catch` handler for the calls that have no invalid request, so that only another kind of server refuses them. */
export const refusal =
  ({ url }: Api) =>
  (error: unknown): never => {
    const { cause } = error as Error;
    if (isReason(cause, 'Forbidden')) throw commandFailed(needsAdministrator(), error);
    if (!isReason(cause, 'BadRequest') && !isReason(cause, 'NotFound')) throw error;
    throw commandFailed(`the API server at ${url} is not Kontiki: choose another cluster with --context`, error);
  };

/** The status of the control-plane node that responds. */
export async function readStatus(api: Api): Promise<DaemonStatus> {
  return decodeCallResponse(
    'GET /status',
    await api.request('POST', controlPath, { call: 'GET /status' }, statusTimeoutMs).catch(refusal(api)),
  );
}
