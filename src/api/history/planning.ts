/** Parses history queries and plans restores. */
import { createHash } from 'node:crypto';
import type { Restoration } from '../../history/client/restore-plan.ts';
import type { Moment } from '../../history/reader.ts';
import type { HistorySource } from '../../history/source.ts';
import { errorCode } from '../../lib/errors.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { badRequest } from '../../machinery/values/status.ts';
import type { ClusterStore } from '../../store/types.ts';
import { isNamespaceKind } from '../admission/namespaces/namespace-lifecycle.ts';
import type { KindTable } from '../objects/kind-table.ts';
import { keyOf } from '../objects/stored-objects.ts';
import type { Authorizer } from '../requests/authorization.ts';
import type { User } from '../requests/user.ts';
import { firstReadableRevision, withFormerNamespaces } from './former-namespaces.ts';
import { authorizeRead, type NamedObject, namedObject } from './object-history.ts';
import { statusOf } from './point-in-time-requests.ts';
import { planRestore, type RestoreSources } from './restore-plan.ts';
import { shownOf } from './restore-steps.ts';
import { deletionMoment, sourcesFromTrash, trashedClaims } from './trash-only-claims.ts';
import { findFormerData, type ReadTrash } from './trashed-volumes.ts';

export interface HistoryContext {
  source: HistorySource;
  table: KindTable;
  store: ClusterStore;
  authorizer: Authorizer;
  /** Like `authorizer`, for the objects whose content is read: it records reads of Secrets. */
  reads: Authorizer;
  readTrash: ReadTrash;
  clock: Clock;
}

export function objectIn(query: URLSearchParams, user: User, { table, reads }: HistoryContext): NamedObject {
  const requested = namedObject(table, query.get('of') ?? '', query.get('namespace') ?? '');
  authorizeRead(reads, user, requested);
  return requested;
}

export async function momentIn(query: URLSearchParams, { source }: HistoryContext): Promise<Moment> {
  const [revision, atMs] = [query.get('revision'), query.get('at')];
  const number = Number(revision ?? atMs ?? Number.NaN);
  if (!Number.isSafeInteger(number) || number < 0) throw badRequest('a revision, or a time in milliseconds (at), is required');
  if (revision === null) return source.momentAt(number);
  return { revision: number, atMs: await source.timeOf(number) };
}

export const shown = ({ revision, atMs }: Moment) => ({ revision, at: new Date(atMs).toISOString() });

export function firstReadable({ authorizer, store }: HistoryContext, user: User, requested: NamedObject): number {
  const { group, plural: resource } = requested.resolved.kind;
  return firstReadableRevision(authorizer, store, user, {
    group,
    resource,
    namespace: requested.namespace,
    name: requested.name,
  });
}

/** The history's state at that moment. The trash stands in for it if only that still has the PVC. */
async function sourcesAt(
  context: HistoryContext,
  { user, requested, moment }: { user: User; requested: NamedObject; moment: Moment },
  signal: AbortSignal,
): Promise<{ sources: RestoreSources; moment: Moment }> {
  const { source, store: present, readTrash } = context;
  const { revision } = moment;
  const fromTrash = async (since: 'boundRevision' | 'deletedRevision') => {
    const all = await trashedClaims({ present, readTrash }, requested, firstReadable(context, user, requested));
    const trashed = all.find(({ summary }) => summary[since] <= revision && revision <= summary.deletedRevision);
    return trashed && { sources: sourcesFromTrash(present, requested, trashed), moment: deletionMoment(trashed) };
  };

  try {
    const states = { earlier: await source.stateAt(revision), present };
    const existed = states.earlier.get(keyOf(requested.resolved.kind, requested.namespace, requested.name)) !== undefined;
    const findData: RestoreSources['findData'] = (claims) => findFormerData(claims, { ...context, ...states }, signal);
    // The history may begin between the deletions of a PVC and of its volume.
    const trashed = existed ? undefined : await fromTrash('deletedRevision');
    return trashed ?? { sources: { ...states, findData }, moment };
  } catch (error) {
    const trashed = errorCode(error) === 'Compacted' && (await fromTrash('boundRevision'));
    if (trashed) return trashed;
    throw error;
  }
}

/** Resolves with a function that plans from the current state on each call. Rejects with StatusError. */
export async function planning(
  context: HistoryContext,
  user: User,
  query: URLSearchParams,
  signal: AbortSignal,
): Promise<() => Promise<Restoration>> {
  const { table, store, reads } = context;
  try {
    const requested = objectIn(query, user, context);
    const moment = await momentIn(query, context);
    await store.barrier(signal);
    const { sources, moment: then } = await sourcesAt(context, { user, requested, moment }, signal);
    const within = isNamespaceKind(requested.resolved.kind) ? requested.name : (requested.namespace ?? '');
    const except = query.getAll('except').map((one) => namedObject(table, one, within));
    const planOptions = { except, newPorts: query.get('newPorts') === 'true' };
    return async () => {
      await store.barrier(signal);
      const rights = withFormerNamespaces(reads, sources);
      authorizeRead(rights, user, requested);
      const mayRead = ({ group, plural: resource }: { group: string; plural: string }, namespace: string | undefined) =>
        rights.decide({ user, verb: 'get', group, resource, namespace }).allowed;
      const plan = await planRestore(table, sources, requested, mayRead, planOptions);
      const digest = createHash('sha256').update(JSON.stringify(plan.steps.map(shownOf)));
      return { ...plan, ...shown(then), namespace: requested.namespace, plan: digest.digest('base64url') };
    };
  } catch (error) {
    throw statusOf(error);
  }
}
