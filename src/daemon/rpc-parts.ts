/** The parts that serve a node's RPCs. */
import type { KnownMembers } from '../cluster/membership/workers/known-members.ts';
import type { PartContext } from '../cluster/part.ts';
import { ControlServer } from '../rpc/control-server.ts';
import { type ControlledParts, controlRoutes } from './control/control-routes.ts';
import { MemberDoor } from './control/member-door.ts';
import { type WorkerRoutesOptions, workerRoutes } from './control/worker-routes.ts';

/** Serves the control socket, and the calls of other nodes. */
export async function rpcPart(
  node: PartContext & Omit<ControlledParts, 'upgrade'> & { upgrade: { routes: ControlledParts['upgrade'] } },
) {
  const { paths, state, api, logger } = node;
  const routes = controlRoutes(node, { ...node, upgrade: node.upgrade.routes });
  const control = new ControlServer(routes, logger);
  node.defer(() => control.close());
  const door = new MemberDoor({ store: state.local, api, control, logger });
  node.defer(() => door.close());
  await door.listen(paths.doorSocket);
  await control.listen(paths.controlSocket);
  return { routes };
}

export async function workerRpcPart(
  node: PartContext &
    Omit<WorkerRoutesOptions, 'members' | 'settings' | 'shared'> & {
      known: KnownMembers;
      latestSettings: WorkerRoutesOptions['shared'];
      later: { clusterSettings?: WorkerRoutesOptions['settings'] };
    },
): Promise<void> {
  const { known, latestSettings, later, paths, logger } = node;
  const settings = () => later.clusterSettings?.();
  const control = new ControlServer(
    workerRoutes({ ...node, members: () => known.list, settings, shared: latestSettings }),
    logger,
  );
  node.defer(() => control.close());
  await control.listen(paths.controlSocket);
}
