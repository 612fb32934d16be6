/**
 * Queries that run with the caller's permissions: through the daemon as administrator on a cluster node, or through the API as a
 * kubeconfig's user.
 */

import { existsSync } from 'node:fs';
import { errorCode } from '../../lib/errors.ts';
import { kubeconfigOf } from '../../local-cluster/state/state.ts';
import { missingKubeconfigText } from '../../machinery/commands/kubeconfig/file.ts';
import { decodeCallResponse } from '../../rpc/codecs.ts';
import type { ResponseOf } from '../../rpc/table.ts';
import { CliError } from '../terminal/errors.ts';
import { socketOf } from '../terminal/output.ts';
import { type AccessOptions, isRemote, selectsIdentity, sourceOfUser, withApi } from './api-access.ts';
import { withFix } from './cluster-call.ts';
import { requestJson } from './control-client.ts';
import { nearbyCluster } from './local-cluster.ts';
import { localStateFor } from './local-state.ts';
import { noClusterText, noteClusterChoice } from './this-host.ts';

export const queriesAsUser = (options: AccessOptions): boolean =>
  options.config === undefined && Boolean(process.env.KUBECONFIG || selectsIdentity(options));

/** `endpoint` is the last path segment, below /kontiki in the API. The namespace defaults to that of the user's context. */
export async function queryCluster<Endpoint extends 'why' | 'what-if' | 'usage'>(
  endpoint: Endpoint,
  query: Record<string, string>,
  options: AccessOptions,
): Promise<ResponseOf<`POST /${Endpoint}`>> {
  const name = `POST /${endpoint}` as const;
  const { config, namespace } = options;
  let refusal: CliError | undefined;
  const socket = queriesAsUser(options) || isRemote(options) ? undefined : socketOf(config);
  if (socket && (config !== undefined || existsSync(socket) || localStateFor(options))) {
    try {
      const response = await requestJson(socket, name, { ...query, namespace: namespace ?? 'default' });
      if (config === undefined) noteClusterChoice('node');
      return decodeCallResponse(name, response);
    } catch (error) {
      // A worker does not act as an administrator.
      if (!(error instanceof CliError) || error.code !== 'NeedsControlPlane') throw error;
      refusal = error;
    }
  }
  if (socket && config === undefined) noteClusterChoice('kubeconfig');
  try {
    const pathIn = (namespace: string) => `/kontiki/${endpoint}?${new URLSearchParams({ ...query, namespace })}`;
    const response = await withApi(options, (api) => api.request('GET', pathIn(api.namespace)), sourceOfUser(options));
    return decodeCallResponse(name, response);
  } catch (error) {
    if (errorCode(error) !== 'NoKubeconfig') throw error;
    if (refusal) throw withFix(refusal);
    const nearby = nearbyCluster();
    const example = nearby ? `; for the local cluster: --kubeconfig ${kubeconfigOf(nearby)}` : '';
    const onNode =
      'no daemon is running on this host, and no kubeconfig defines a cluster; start it with: kontiki up, or pass --kubeconfig';
    throw new CliError('DaemonNotRunning', `${missingKubeconfigText() ?? noClusterText() ?? onNode}${example}`, {}, error);
  }
}
