/** The history endpoints, authorized with current permissions. */

import { badRequest } from '../../machinery/values/status.ts';
import { deletedVolumesCodec } from '../../machinery/volumes/codecs.ts';
import { deletedVolumesPath } from '../../machinery/volumes/deleted-volumes.ts';
import { keyOf, objectOf } from '../objects/stored-objects.ts';
import { restorationPath } from '../requests/authorization.ts';
import type { GetHandler, OwnPaths } from '../requests/types.ts';
import type { User } from '../requests/user.ts';
import { deletedObjects } from './deleted-objects.ts';
import { withFormerNamespaces } from './former-namespaces.ts';
import { beforeDeletion } from './last-deletion.ts';
import { authorizeRead, differences, type NamedObject, objectHistory } from './object-history.ts';
import { firstReadable, type HistoryContext, momentIn, objectIn, planning, shown } from './planning.ts';
import { statusOf } from './point-in-time-requests.ts';
import { RecentChanges } from './recent-changes.ts';
import { maySeeTrashed } from './trash-access.ts';
import { deletedVolumes } from './trashed-volumes.ts';

const deletedMax = 200;
const lately = 86_400_000;

/** Handlers by path, all for GET; see docs/reference/behavior/history.md. */
export function historyRoutes(context: HistoryContext): OwnPaths {
  const { source, table, store, authorizer, clock } = context;
  const recent = new RecentChanges(context);
  const readableFrom = (user: User, requested: NamedObject) => firstReadable(context, user, requested);
  const responses: Record<string, GetHandler> = {
    '/kontiki/history/recent': async (user, query, signal) => {
      await store.barrier(signal);
      return recent.respond(user, query);
    },
    '/kontiki/history': async (user, query, signal) => {
      const requested = objectIn(query, user, context);
      await store.barrier(signal);
      return objectHistory(context, requested, query, readableFrom(user, requested));
    },
    '/kontiki/history/before-deletion': async (user, query, signal) => {
      const requested = objectIn(query, user, context);
      await store.barrier(signal);
      return shown(await beforeDeletion(context, requested, readableFrom(user, requested)));
    },
    [deletedVolumesPath]: async (user, _query, signal) => {
      await store.barrier(signal);
      const trash = await deletedVolumes(store, context.readTrash, (volume) => maySeeTrashed(context, user, volume, signal));
      return deletedVolumesCodec.encode({ ...trash, items: trash.items.map(({ summary: _, ...item }) => item) });
    },
    '/kontiki/history/deleted': async (user, query, signal) => {
      const limit = Math.min(deletedMax, Number(query.get('limit') || deletedMax));
      const sinceMs = Number(query.get('since') || clock.wallMs() - lately);
      if (!Number.isFinite(sinceMs) || !(limit >= 1)) throw badRequest('since and limit must be numbers');
      await store.barrier(signal);
      const mayRead = (object: NamedObject, revision: number) => revision >= readableFrom(user, object);
      const request = { namespace: query.get('namespace') || undefined, sinceMs, limit };
      return deletedObjects(source, { table, present: store, clock }, request, mayRead);
    },
    '/kontiki/history/moment': async (_user, query) => shown(await momentIn(query, context)),
    '/kontiki/history/difference': async (user, query, signal) => {
      const requested = objectIn(query, user, context);
      const then = await momentIn(query, context);
      const key = keyOf(requested.resolved.kind, requested.namespace, requested.name);
      await store.barrier(signal);
      const earlier = await source.stateAt(then.revision);
      authorizeRead(withFormerNamespaces(authorizer, { earlier, present: store }), user, requested);
      const [before, after] = [earlier.get(key), store.get(key)];
      const fields = differences(before && objectOf(before), after && objectOf(after));
      return { object: requested.title, ...shown(then), existed: before !== undefined, exists: after !== undefined, fields };
    },
    [restorationPath]: async (user, query, signal) => (await planning(context, user, query, signal))(),
  };
  const explained =
    (response: GetHandler): GetHandler =>
    async (...requested) => {
      try {
        return await response(...requested);
      } catch (error) {
        throw statusOf(error);
      }
    };
  return new Map(Object.entries(responses).map(([path, response]) => [path, { get: explained(response) }]));
}
