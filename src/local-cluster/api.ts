/** The local cluster's API, as its administrator. */

import { readKubeconfig } from '../cli/client/kubeconfig/file.ts';
import { partsOf, serverOf } from '../cli/client/kubeconfig/login.ts';
import { createHttpClient } from '../machinery/client/http-client.ts';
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
