/** The parts that serve a node's RPCs. */

import { rootOn } from '../api/requests/user.ts';
import type { Api } from '../api/types.ts';
import { ClusterRelay } from '../cluster/membership/workers/cluster-relay.ts';
import type { KnownMembers } from '../cluster/membership/workers/known-members.ts';
import type { PartContext } from '../cluster/part.ts';
import type { StateReplica } from '../cluster/state/state-replica.ts';
import { ControlServer } from '../rpc/control-server.ts';
import type { ControlPlaneHandlers, Handlers } from '../rpc/table.ts';
import type { StoreReader } from '../store/types.ts';
import { listenForPeers } from './control/peer-rpc-listener.ts';
import { type WorkerRoutesOptions, workerRoutes } from './control/worker-calls.ts';

/** Provides RPC clients for control-plane nodes: for one peer, or for any. */
export const remotePart = (node: PartContext) => ({ remote: (peer?: string) => new ClusterRelay(node, peer) });

/** Serves the control socket and the calls of other nodes. It does not compile unless the earlier parts handle every call of the table. */
export async function rpcPart(
  node: PartContext & { handlers: ControlPlaneHandlers; local: StoreReader; state: StateReplica; api: Api },
) {
  const { handlers, paths, local: store, state, api, host, logger } = node;
  const control = new ControlServer(handlers, logger);
  control.rootName = rootOn(node.config.nodeName);
  control.onRootCall = (name, request) => api.recorder?.calledByRoot(node.config.nodeName, name, request);
  node.defer(() => control.close());
  const peers = await listenForPeers(paths.rpcSocket, { host, store, api, control, peer: state.peer, logger });
  node.defer(() => peers.close());
  await control.listen(host.sockets, paths.controlSocket);
  return { routes: handlers };
}

export async function workerRpcPart(
  node: PartContext &
    Omit<WorkerRoutesOptions, 'members' | 'settings' | 'shared'> & {
      known: KnownMembers;
      handlers?: Partial<Handlers>;
      latestSettings: WorkerRoutesOptions['shared'];
      later: { clusterSettings?: WorkerRoutesOptions['settings'] };
    },
): Promise<void> {
  const { known, latestSettings, later, paths, logger } = node;
  const settings = () => later.clusterSettings?.();
  const control = new ControlServer(
    { ...workerRoutes({ ...node, members: () => known.list, settings, shared: latestSettings }), ...node.handlers },
    logger,
  );
  node.defer(() => control.close());
  await control.listen(node.host.sockets, paths.controlSocket);
}
