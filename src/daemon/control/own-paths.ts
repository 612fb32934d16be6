/** The API's paths below /kontiki. RBAC decides who may use each: see docs/reference/behavior/dashboard.md. */

import { makersOf } from '../../api/access/issued/makers.ts';
import { whatIfPath } from '../../api/requests/authorization.ts';
import type { OwnPath, OwnPaths } from '../../api/requests/types.ts';
import { authorOf, type User } from '../../api/requests/user.ts';
import { type BackupRoutes, backupKeyRoute, type SnapshotSource } from '../../cluster/backup/index.ts';
import { joinOffer } from '../../cluster/membership/index.ts';
import type { JoinService } from '../../cluster/membership/join/join-service.ts';
import { accessHandlers } from '../../cluster/pki/index.ts';
import type { UserAdministration } from '../../cluster/pki/users/users.ts';
import { upgradeReport } from '../../cluster/upgrade/index.ts';
import type { NodeConfig } from '../../config/config.ts';
import { errorCode, errorMessage } from '../../lib/errors.ts';
import { NodeError } from '../../lib/node-error.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { certificateCodec, upgradeResponseCodec } from '../../machinery/codecs.ts';
import { upgradePath } from '../../machinery/nodes/upgrade-report.ts';
import { cachedTagPath, imageNodesPath } from '../../machinery/pods/tag-digests.ts';
import { badRequest, failure, serviceUnavailable } from '../../machinery/values/status.ts';
import { backupsPath, recoveryPointsPath } from '../../machinery/volumes/backup-report.ts';
import { backupKeyPath } from '../../machinery/volumes/backups.ts';
import { imageNodes } from '../../records/image-nodes.ts';
import { keptTag } from '../../records/tag-record.ts';
import { authorize } from '../../rpc/authorize.ts';
import type { ControlPlaneHandlers, FindMakers } from '../../rpc/table.ts';
import type { ClusterStore } from '../../store/types.ts';
import { serveStandIn } from './stand-in.ts';

const retryAfterSeconds = 10;

export interface OwnPathsContext {
  config: NodeConfig;
  joinService: JoinService;
  snapshots: SnapshotSource;
  store: ClusterStore;
  clock: Clock;
  /** Undefined until the daemon has started. */
  people: () => UserAdministration;
  /** Undefined until the daemon has started. */
  backups: () => BackupRoutes | undefined;
  /** The default server URL in users' kubeconfigs. */
  server: () => string;
  whatIf: OwnPath;
  /** All calls of the control socket. */
  routes: () => ControlPlaneHandlers;
}

export function ownPathsOf(context: OwnPathsContext): OwnPaths {
  const { config, joinService, snapshots, store, clock, people, server, whatIf, routes } = context;
  const snapshot = async () => {
    try {
      return await snapshots.open();
    } catch (error) {
      if (errorCode(error) !== 'Busy') throw error;
      throw failure(429, 'TooManyRequests', errorMessage(error), { retryAfterSeconds });
    }
  };
  const backups = () => {
    const started = context.backups();
    if (!started) throw serviceUnavailable('this node is starting');
    return started;
  };
  const makers =
    (user: User, signal: AbortSignal): FindMakers =>
    async () => {
      // Another node may have issued the user's own credential a moment ago.
      await store.barrier(signal);
      return makersOf(store, user).madeBy;
    };
  const own = new Map<string, OwnPath>([
    ['/kontiki/snapshot', { post: snapshot }],
    [backupKeyPath, backupKeyRoute(store, clock)],
    [
      backupsPath,
      { get: (...requested) => backups().schedule.get(...requested), post: (...request) => backups().schedule.post(...request) },
    ],
    [recoveryPointsPath, { get: (...requested) => backups().points.get(...requested) }],
    [
      '/kontiki/join-token',
      { post: async (_body, signal, { user }) => joinOffer(config, joinService, {}, await makers(user, signal)()) },
    ],
    // This is for commands on workers and elsewhere: see src/cli/client/cluster-call.ts.
    [
      '/kontiki/control',
      { post: (body, signal, { user }) => administered(routes(), body, signal, makers(user, signal), authorOf(user)) },
    ],
    [whatIfPath, whatIf],
    ['/kontiki/access', { get: async () => certificateCodec.encode(await people().list()) }],
    [upgradePath, { get: async () => upgradeResponseCodec.encode({ upgrade: upgradeReport(store) ?? null }) }],
    [
      cachedTagPath,
      {
        get: async (_user, query) => (query.has('pod') ? serveStandIn(store, query) : keptTag(store, query.get('image') ?? '')),
      },
    ],
    [imageNodesPath, { get: async (_user, query) => imageNodes(store, query.get('image') ?? '') }],
  ]);
  const access = accessHandlers(people, server);
  for (const path of ['/access/add', '/access/renew', '/access/revoke']) {
    const route = authorize(access, `POST ${path}`, 'admin');
    if (route)
      own.set(`/kontiki${path}`, {
        post: (body, signal, { user }) =>
          explained(route.handle(body, signal, makers(user, signal), authorOf(user)) as Promise<object>),
      });
  }
  return own;
}

async function administered(
  routes: ControlPlaneHandlers,
  requested: unknown,
  signal: AbortSignal,
  makers: FindMakers,
  author: string,
): Promise<object | AsyncIterable<Uint8Array>> {
  const { call, body } = (requested ?? {}) as { call?: unknown; body?: unknown };
  const route = authorize(routes, String(call), 'admin');
  if (!route) throw badRequest(`unknown call ${String(call)}`);
  try {
    return ((await route.handle(body, signal, makers, author)) ?? {}) as object;
  } catch (error) {
    throw error instanceof NodeError ? badRequest(errorMessage(error)) : error;
  }
}

/** A refusal is the caller's mistake, not the server's. */
async function explained<T>(response: Promise<T>): Promise<T> {
  try {
    return await response;
  } catch (error) {
    throw errorCode(error) === 'AccessRefused' ? badRequest(errorMessage(error)) : error;
  }
}
