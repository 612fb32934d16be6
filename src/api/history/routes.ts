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
  const readableFrom = (user: User, asked: NamedObject) => firstReadable(context, user, asked);
  const answers: Record<string, GetHandler> = {
    '/kontiki/history/recent': async (user, query, signal) => {
      await store.barrier(signal);
      return recent.answer(user, query);
    },
    '/kontiki/history': async (user, query, signal) => {
      const asked = objectIn(query, user, context);
      await store.barrier(signal);
      return objectHistory(context, asked, query, readableFrom(user, asked));
    },
    '/kontiki/history/before-deletion': async (user, query, signal) => {
      const asked = objectIn(query, user, context);
      await store.barrier(signal);
      return shown(await beforeDeletion(context, asked, readableFrom(user, asked)));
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
      const asked = { namespace: query.get('namespace') || undefined, sinceMs, limit };
      return deletedObjects(source, { table, present: store, clock }, asked, mayRead);
    },
    '/kontiki/history/moment': async (_user, query) => shown(await momentIn(query, context)),
    '/kontiki/history/difference': async (user, query, signal) => {
      const asked = objectIn(query, user, context);
      const then = await momentIn(query, context);
      const key = keyOf(asked.resolved.kind, asked.namespace, asked.name);
      await store.barrier(signal);
      const earlier = await source.stateAt(then.revision);
      authorizeRead(withFormerNamespaces(authorizer, { earlier, present: store }), user, asked);
      const [before, after] = [earlier.get(key), store.get(key)];
      const fields = differences(before && objectOf(before), after && objectOf(after));
      return { object: asked.title, ...shown(then), existed: before !== undefined, exists: after !== undefined, fields };
    },
    [restorationPath]: async (user, query, signal) => (await planning(context, user, query, signal))(),
  };
  const explained =
    (answer: GetHandler): GetHandler =>
    async (...asked) => {
      try {
        return await answer(...asked);
      } catch (error) {
        throw statusOf(error);
      }
    };
  return new Map(Object.entries(answers).map(([path, answer]) => [path, { get: explained(answer) }]));
}
