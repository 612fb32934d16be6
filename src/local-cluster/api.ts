/** The local cluster's API, as its administrator. */

import { createHttpClient } from '../machinery/client/http-client.ts';
import { readKubeconfig } from '../machinery/commands/kubeconfig/file.ts';
import { partsOf, serverOf } from '../machinery/commands/kubeconfig/login.ts';
import { kubeconfigOf, type LabState } from './state/state.ts';

/** Access by the kubeconfig that `dev up` has written. */
export function labAccess(state: LabState) {
  const { cluster, user } = partsOf(readKubeconfig(kubeconfigOf(state)), {});
  const { ca, cert, key } = serverOf(cluster, user);
  return { url: `https://127.0.0.1:${state.port}`, ca, cert, key };
}

export function labClient(state: LabState): ReturnType<typeof createHttpClient> {
  return createHttpClient(labAccess(state));
}
