/**
 * Recent changes by users and non-system clients. Each change is read and summarized once; callers see only objects that they may
 * read.
 */

import type { RecentChange } from '../../history/client/responses.ts';
import type { KeyChange } from '../../history/latest.ts';
import type { HistorySource } from '../../history/source.ts';
import { mutex } from '../../lib/async/keyed-mutex.ts';
import { badRequest } from '../../machinery/values/status.ts';
import { encryptedBy } from '../../store/index.ts';
import type { ClusterStore } from '../../store/types.ts';
import type { KindTable } from '../objects/kind-table.ts';
import { parseValue, prefixOf } from '../objects/stored-objects.ts';
import type { Authorizer } from '../requests/authorization.ts';
import type { User } from '../requests/user.ts';
import {
  type Action,
  type ActionSummary,
  describeChange,
  fairShare,
  mergeRepeated,
  summarizeActions,
} from './change-summaries.ts';
import { type DeletionSources, hasOutlived, isOutside } from './deleters.ts';
import { firstReadableRevision } from './former-namespaces.ts';

/** Older actions are dropped, those of the busiest actors first. */
const actionsMax = 400;
/** Includes writes that change only the status. */
const changesMax = 1_000;
/** Limit per user or client, so that others' changes are found, too. */
const changesPerActorMax = 300;
/** Limit per object and actor, since clients rewrite their objects constantly. */
const changesPerObjectMax = 10;
const linesMax = 50;
const linesUsual = 12;
/** Batch size: parsed without yielding, in 1 to 2 ms. */
const parseBatchSize = 20;
/** Resources that are written constantly or derived from a Service. */
const noise =
  /^\/registry\/(core\/(events|endpoints)|events\.k8s\.io|coordination\.k8s\.io|discovery\.k8s\.io|networking\.k8s\.io\/ipaddresses)\//;

export class RecentChanges {
  readonly #source: HistorySource;
  readonly #table: KindTable;
  readonly #store: ClusterStore;
  readonly #authorizer: Authorizer;
  /** Newest first. */
  #actions: readonly Action[] = [];
  #revision = 0;
  readonly #serially = mutex();

  constructor({
    source,
    table,
    store,
    authorizer,
  }: { source: HistorySource; table: KindTable; store: ClusterStore; authorizer: Authorizer }) {
    this.#source = source;
    this.#table = table;
    this.#store = store;
    this.#authorizer = authorizer;
  }

  async respond(user: User, query: URLSearchParams): Promise<{ changes: RecentChange[] }> {
    const limit = Number(query.get('limit') ?? linesUsual);
    if (!(limit >= 1 && limit <= linesMax)) throw badRequest(`limit must be a number from 1 to ${linesMax}`);
    await this.#serially(() => this.#read());
    const namespace = query.get('namespace');
    const near = this.#actions.filter(({ object }) => !namespace || object.namespace === namespace);
    const readable = near.filter(({ revision, object: { resource: full, namespace, name } }) => {
      const [resource = '', ...group] = full.split('.');
      const request = { group: group.join('.'), resource, namespace, name };
      return revision >= firstReadableRevision(this.#authorizer, this.#store, user, request);
    });
    return { changes: summarizeActions(readable, limit) };
  }

  /** Adds the changes since the last read. */
  async #read(): Promise<void> {
    const { revision } = this.#store.local;
    if (revision === this.#revision) return;
    const times = new Map<string, number>();
    const counted = (what: string) => {
      const count = (times.get(what) ?? 0) + 1;
      times.set(what, count);
      return count;
    };
    const changes = await this.#source.latest({
      afterRevision: this.#revision,
      isWanted({ user, program }, key) {
        if (!isUsersChange(user, key)) return false;
        const maker = JSON.stringify([user, program]);
        return counted(`${maker} ${key}`) <= changesPerObjectMax && counted(maker) <= changesPerActorMax;
      },
      most: changesMax,
    });
    const actions = await actionsOf({ source: this.#source, table: this.#table, store: this.#store }, changes);
    this.#actions = fairShare(mergeRepeated([...actions, ...this.#actions]), actionsMax);
    this.#revision = revision;
  }
}

/** Whether a write is by a user or their program, to an object that is worth showing. */
export const isUsersChange = (user: string, key: string): boolean =>
  key.startsWith('/registry/') && isOutside(user) && !noise.test(key);

/** Omits the changes that are no action, such as status updates. */
export async function actionsOf(sources: DeletionSources, changes: readonly KeyChange[]): Promise<Action[]> {
  const actions: Action[] = [];
  const leaving = new Map<string, Leaving>();
  // Oldest first, so that one search through a key's versions serves all its changes.
  for (const [index, change] of changes.toReversed().entries()) {
    const isSealed = [change.value, change.before].some((one) => one && encryptedBy(one));
    const [was, is] = isSealed ? [] : [change.before, change.value].map((one) => one && parseValue(one, change.revision));
    const words = isSealed ? await sealedWords(sources, change, leaving) : describeChange(was, is);
    const action = words && actionOf(sources.table, change, words, is?.metadata.uid);
    if (action) actions.push(action);
    if (index % parseBatchSize === 0) await new Promise((resolve) => setImmediate(resolve));
  }
  return actions.reverse();
}

function actionOf(table: KindTable, change: KeyChange, words: ActionSummary, ownUid: string | undefined): Action | undefined {
  const { key, revision, atMs, user, program } = change;
  const kind = table.kinds.find((one) => key.startsWith(prefixOf(one)));
  if (!kind) return undefined;
  const [name = '', namespace] = key.slice(prefixOf(kind).length).split('/').reverse();
  const resource = kind.group ? `${kind.plural}.${kind.group}` : kind.plural;
  const object = { resource, kind: kind.kind, ...(namespace && { namespace }), name };
  // Omit the uid, so that repeated recreations of an object are merged.
  const uid = words.fields || words.to !== undefined ? ownUid : undefined;
  return { atMs, revision, user, program, object, uid, ...words };
}

/** A key's versions, newest first, and whether each has a deletionTimestamp. */
type Leaving = { revision: number; isLeaving: boolean }[];

/** Like `describeChange`. Only the decrypted versions show whether a write began a deletion, or came after that. */
async function sealedWords(
  { source, store }: DeletionSources,
  { key, revision, value, before }: KeyChange,
  known: Map<string, Leaving>,
): Promise<ActionSummary | undefined> {
  if (!before) return { did: 'created' };
  if (hasOutlived(store, { key, uid: undefined }, revision)) return { did: 'changed' };

  const versions = known.get(key) ?? (await leavingSince(source, key, revision));
  known.set(key, versions);
  if (versions.find((one) => one.revision < revision)?.isLeaving) return undefined;
  return { did: !value || versions.find((one) => one.revision === revision)?.isLeaving ? 'deleted' : 'changed' };
}

/** Includes the version before `firstRevision`. */
async function leavingSince(source: HistorySource, key: string, firstRevision: number): Promise<Leaving> {
  const versions: Leaving = [];
  for await (const { revision, value, isLost } of source.versionsOf(key, 0)) {
    versions.push({ revision, isLeaving: Boolean(value && !isLost && parseValue(value, revision).metadata.deletionTimestamp) });
    if (revision < firstRevision) break;
  }
  return versions;
}
