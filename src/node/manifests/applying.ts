/** Brings the objects of one file or repository to what it says: all of them, or none if the cluster refuses one. */
import { type Clock, delay } from '../../lib/clock.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Client } from '../../machinery/client/client.ts';
import { ManifestMistake } from '../../machinery/errors.ts';
import type { KindDefinition } from '../../machinery/kind.ts';
import { inOrder, resourceOf } from '../../machinery/manifests/order.ts';
import type { Manifest } from '../../machinery/manifests/reading.ts';
import type { Resource } from '../../machinery/resources.ts';
import { isReason, StatusError } from '../../machinery/status.ts';
import type { KubeObject } from '../../machinery/types.ts';
import { plain } from '../../machinery/words.ts';
import { type Copy, orAnew, tryManifest } from '../../why/what-if/tried-manifests.ts';
import type { AppliedSource, MadeObject } from './applied-sources.ts';
import { hashOf } from './saved-files.ts';

export const fieldManager = 'kontiki-manifests';
/** An object with this annotation and the value `Keep` stays when nothing wants it any more. */
const removalAnnotation = 'kontiki.io/on-removal';
/** The namespace for objects that name none. */
const home = 'default';
/** A file may be written in two steps, or moved by way of another name. */
export const removalMs = 10_000;
const objectsMax = 2_000;
const problemsMax = 10;
/** How long a new definition takes at most until its objects can be written. */
const kindMsMax = 10_000;
const kindPollMs = 100;

export interface WantedSource {
  id: string;
  /** Another one with each content. */
  version: string;
  /** What people are told of the version. */
  title?: string;
  /** What the history of each object tells. */
  program: string;
  /** Why there may be a newer version that nobody can read. */
  trouble?: string;
  /** Throws ManifestMistake. */
  manifests(): readonly Manifest[];
}

export interface Cluster {
  /** A client that acts as the system. */
  client(program: string): Client;
  suppose(signal: AbortSignal): Promise<Copy>;
  kinds(): readonly KindDefinition[];
  /** What this machine's copy of the state has. The object is parsed when it is read. */
  live(object: MadeObject): { readonly revision: number; readonly object: KubeObject } | undefined;
  clock: Clock;
}

export interface Wishes {
  /** Which source has an object, by `keyOf`. */
  owners: ReadonlyMap<string, string>;
  /** Whether to put back what somebody has changed. */
  undo: boolean;
  /** The revision at which each object was compared last, by `keyOf`; 0: it was missing. Objects that have not changed since are not read again. */
  compared: Map<string, number>;
  /** Notes what may be there from now on. False when another machine leads. */
  note(source: AppliedSource): Promise<boolean>;
}

export const keyOf = ({ resource, namespace = '', name }: MadeObject): string =>
  `${resource.group}/${resource.kind}/${namespace}/${name}`;

/** What is made of a manifest, without what is not known of it yet. A kind that is not served counts as one of namespaces. */
export function madeOf({ object }: Manifest, kinds: readonly KindDefinition[]): MadeObject {
  const { apiVersion, kind, metadata } = object;
  const [group = '', version = ''] = apiVersion.includes('/') ? apiVersion.split('/') : ['', apiVersion];
  const resource = resourceOf(kinds, object) ?? { group, version, resource: '', kind, namespaced: true };
  return { resource, ...(resource.namespaced && { namespace: metadata.namespace || home }), name: metadata.name };
}

const placeOf = ({ file, line }: Pick<Manifest, 'file' | 'line'>) => `${file}:${line}`;
const nameOf = ({ resource: { kind }, namespace, name }: MadeObject) => `${kind} ${namespace ? `${namespace}/` : ''}${name}`;

export class SourceWork {
  readonly #cluster: Cluster;
  readonly #wishes: Wishes;
  readonly #signal: AbortSignal;

  constructor(cluster: Cluster, wishes: Wishes, signal: AbortSignal) {
    this.#cluster = cluster;
    this.#wishes = wishes;
    this.#signal = signal;
  }

  /** What is known afterwards. Undefined: another machine leads now. */
  async bringUp(wanted: WantedSource, before: AppliedSource | undefined): Promise<AppliedSource | undefined> {
    const { id, version, title, trouble } = wanted;
    const isNew = before?.version !== version;
    const sinceMs = isNew ? this.#cluster.clock.wallMs() : before.sinceMs;
    const state = { id, version, sinceMs, objects: before?.objects ?? [], ...(title && { title }), ...(trouble && { trouble }) };
    if (!isNew && before.isDone) {
      const objects = await this.#lookAfter(wanted, before.objects);
      return this.#removeRest({ ...state, isDone: true, objects }, wanted);
    }
    let manifests: readonly Manifest[];
    try {
      manifests = wanted.manifests();
    } catch (error) {
      if (!(error instanceof ManifestMistake)) throw error;
      return { ...state, isDone: false, problems: [error.message] };
    }
    const problems = this.#clashes(wanted, manifests);
    if (problems.length === 0) problems.push(...(await this.#refusals(manifests)));
    if (problems.length > 0) return { ...state, isDone: false, problems: problems.slice(0, problemsMax) };
    return this.#write(wanted, manifests, state);
  }

  /** Removes everything that a source has made. Undefined: there is nothing left. */
  async takeDown(before: AppliedSource): Promise<AppliedSource | undefined> {
    const isNoticed = before.version === '';
    const sinceMs = isNoticed ? before.sinceMs : this.#cluster.clock.wallMs();
    const left = await this.#removeObjects({ ...before, version: '', sinceMs, isDone: true }, new Set());
    return left.objects.length > 0 ? left : undefined;
  }

  #clashes({ id }: WantedSource, manifests: readonly Manifest[]): string[] {
    if (manifests.length > objectsMax) return [`${manifests.length} objects are too many: at most ${objectsMax} can be followed`];
    const seen = new Map<string, Manifest>();
    return manifests.flatMap((manifest) => {
      const made = madeOf(manifest, this.#cluster.kinds());
      const key = keyOf(made);
      const owner = this.#wishes.owners.get(key);
      const other = seen.get(key);
      seen.set(key, manifest);
      const refuse = (why: string) => [`${placeOf(manifest)}: ${why}`];
      if (!manifest.object.metadata.name)
        return refuse(`this ${made.resource.kind} needs a name: with generateName there would be more and more`);
      if (other) return refuse(`${nameOf(made)} is in ${placeOf(other)}, too`);
      return owner !== undefined && owner !== id
        ? refuse(`${nameOf(made)} is in ${owner.slice(owner.indexOf('/') + 1)}, too`)
        : [];
    });
  }

  /** What the cluster would say to each, after those before it. */
  async #refusals(manifests: readonly Manifest[]): Promise<string[]> {
    const signal = this.#signal;
    const copy = await this.#cluster.suppose(signal);
    try {
      const refusals: string[] = [];
      const trial = { copy, namespace: home, fieldManager, replacesJobs: true, clock: this.#cluster.clock, signal };
      for (const manifest of inOrder(manifests)) {
        const { change, object, why, file, line } = await tryManifest(manifest, trial);
        if (change === 'refused') refusals.push(`${placeOf({ file, line })}: ${object}: ${why}`);
      }
      return refusals;
    } finally {
      copy.close();
    }
  }

  async #write(
    wanted: WantedSource,
    manifests: readonly Manifest[],
    state: Omit<AppliedSource, 'isDone'>,
  ): Promise<AppliedSource | undefined> {
    const known = new Map(state.objects.map((object) => [keyOf(object), object]));
    const coming = manifests.map((manifest) => madeOf(manifest, this.#cluster.kinds())).filter((one) => !known.has(keyOf(one)));
    // Whoever leads next knows of them, however far this comes.
    if (coming.length > 0 && !(await this.#wishes.note({ ...state, isDone: false, objects: [...state.objects, ...coming] })))
      return;
    const problems: string[] = [];
    const wantedKeys = new Set<string>();
    for (const manifest of inOrder(manifests)) {
      try {
        const resource = await this.#served(manifest.object);
        const made = { ...madeOf(manifest, this.#cluster.kinds()), resource };
        const key = keyOf(made);
        wantedKeys.add(key);
        const before = known.get(key);
        const hash = hashOfObject(manifest.object);
        known.set(key, before?.manifest === hash ? before : await this.#apply(wanted, made, manifest.object));
      } catch (error) {
        if (!(error instanceof StatusError)) throw error;
        const made = madeOf(manifest, this.#cluster.kinds());
        wantedKeys.add(keyOf(made));
        if (!known.has(keyOf(made))) known.set(keyOf(made), made);
        problems.push(`${placeOf(manifest)}: ${nameOf(made)}: ${plain(error.message)}`);
      }
    }
    // A kind that is not served has no objects.
    const objects = [...known.values()].filter(({ resource }) => resource.resource !== '');
    const applied = { ...state, objects, isDone: problems.length === 0 };
    if (problems.length > 0) return { ...applied, problems: problems.slice(0, problemsMax) };
    return this.#removeObjects(applied, wantedKeys);
  }

  /** The kind of a definition that was just written may need a moment. */
  async #served(object: KubeObject): Promise<Resource> {
    const { clock, kinds } = this.#cluster;
    const endMs = clock.monotonicMs() + kindMsMax;
    for (;;) {
      const resource = resourceOf(kinds(), object);
      if (resource) return resource;
      if (clock.monotonicMs() >= endMs) {
        const status = { kind: 'Status', apiVersion: 'v1', metadata: {}, status: 'Failure', code: 404 } as const;
        throw new StatusError({ ...status, message: `the cluster has no kind ${object.kind} in ${object.apiVersion}` });
      }
      await delay(clock, kindPollMs, this.#signal);
    }
  }

  async #apply({ program }: WantedSource, made: MadeObject, object: KubeObject): Promise<MadeObject> {
    const { resource, namespace, name } = made;
    const of = { ...(namespace && { namespace }), signal: this.#signal };
    const client = this.#cluster.client(program);
    const write = () => client.patch(resource, name, 'apply', object, { ...of, fieldManager, force: true });
    const after = await orAnew(client, { resource: resource as Resource, name, of }, write);
    const { changed: _, ...rest } = made;
    return { ...rest, manifest: hashOfObject(object), owned: ownedBy(after) };
  }

  /** Finds what somebody has changed or deleted, and puts it back if that is wanted. */
  async #lookAfter(wanted: WantedSource, objects: readonly MadeObject[]): Promise<MadeObject[]> {
    const { compared, undo } = this.#wishes;
    let manifests: Map<string, Manifest> | undefined;
    const looked: MadeObject[] = [];
    for (const made of objects) {
      const key = keyOf(made);
      const live = this.#cluster.live(made);
      const revision = live?.revision ?? 0;
      const isKnown = compared.get(key) === revision && !(undo && made.changed);
      if (made.leaving || isKnown || (live && !made.changed && ownedBy(live.object) === made.owned)) {
        compared.set(key, revision);
        looked.push(made);
        continue;
      }
      manifests ??= new Map(wanted.manifests().map((one) => [keyOf(madeOf(one, this.#cluster.kinds())), one]));
      const object = manifests.get(key)?.object;
      const next = object && (await this.#compared(wanted, made, object, live?.object));
      // What could not be compared is looked at again soon.
      if (next) compared.set(key, revision);
      looked.push(next ?? made);
    }
    return looked;
  }

  async #compared(
    wanted: WantedSource,
    made: MadeObject,
    object: KubeObject,
    live: KubeObject | undefined,
  ): Promise<MadeObject | undefined> {
    const { changed: _, ...rest } = made;
    try {
      const conflicts = live ? await this.#conflicts(made, object) : [];
      const byHand = conflicts.filter((field) => field !== 'spec.replicas' || !isScaledByUs(live!));
      if (conflicts.length > byHand.length && byHand.length === 0) return { ...rest, owned: ownedBy(live!) };
      if (!this.#wishes.undo && !live) return { ...rest, changed: 'deleted' };
      if (!this.#wishes.undo && byHand.length > 0) return { ...rest, changed: byHand };
      // Applied again, the fields that somebody has set to the same value are ours, too.
      return await this.#apply(wanted, made, object);
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
      return undefined;
    }
  }

  /** The fields that others have given another value. */
  async #conflicts({ resource, namespace, name }: MadeObject, object: KubeObject): Promise<string[]> {
    const options = { ...(namespace && { namespace }), fieldManager, dryRun: true, signal: this.#signal };
    try {
      await this.#cluster.client('').patch(resource, name, 'apply', object, options);
      return [];
    } catch (error) {
      if (!isReason(error, 'Conflict')) throw error;
      return (error.status.details?.causes ?? []).flatMap(({ field }) => (field ? [field.replace(/^\./, '')] : []));
    }
  }

  #removeRest(state: AppliedSource, wanted: WantedSource): Promise<AppliedSource> | AppliedSource {
    // In the usual case nothing waits for its removal, and nothing needs to be read.
    if (state.objects.every(({ manifest, leaving }) => manifest !== undefined && !leaving)) return state;
    const keys = wanted.manifests().map((manifest) => keyOf(madeOf(manifest, this.#cluster.kinds())));
    return this.#removeObjects(state, new Set(keys));
  }

  async #removeObjects(state: AppliedSource, wanted: ReadonlySet<string>): Promise<AppliedSource> {
    const isDue = this.#cluster.clock.wallMs() - state.sinceMs >= removalMs;
    const objects: MadeObject[] = [];
    const problems: string[] = [];
    // What was made last goes first.
    for (const made of state.objects.toReversed()) {
      const key = keyOf(made);
      if (!wanted.has(key)) this.#wishes.compared.delete(key);
      if (wanted.has(key)) {
        const { leaving: _, ...rest } = made;
        objects.push(rest);
      }
      // Another file has it now.
      else if (this.#wishes.owners.has(key)) continue;
      else if (!isDue) objects.push({ ...made, leaving: true });
      else {
        const problem = await this.#remove(made);
        if (problem === undefined) continue;
        problems.push(`${nameOf(made)} cannot be removed: ${problem}`);
        objects.push(made);
      }
    }
    return { ...state, objects: objects.reverse(), ...(problems.length > 0 && { problems: problems.slice(0, problemsMax) }) };
  }

  /** Leaves alone what has another owner by now. Gives why it failed. */
  async #remove(made: MadeObject): Promise<string | undefined> {
    const live = this.#cluster.live(made)?.object;
    if (!live || live.metadata.deletionTimestamp || ownedBy(live) === undefined) return undefined;
    if (live.metadata.annotations?.[removalAnnotation] === 'Keep') return undefined;
    const { resource, namespace, name } = made;
    const preconditions = { uid: live.metadata.uid ?? '' };
    const options = {
      ...(namespace && { namespace }),
      preconditions,
      propagationPolicy: 'Background',
      signal: this.#signal,
    } as const;
    try {
      await this.#cluster.client('manifests').delete(resource, name, options);
      return undefined;
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
      return isReason(error, 'NotFound') ? undefined : plain(errorMessage(error));
    }
  }
}

const hashOfObject = (object: KubeObject) => hashOf(Buffer.from(JSON.stringify(object)));

interface Entry {
  manager?: string;
  operation?: string;
  subresource?: string;
  fieldsV1?: unknown;
}

const entriesOf = ({ metadata }: KubeObject) => (metadata.managedFields ?? []) as readonly Entry[];

/** The hash of the fields that belong to us. Undefined: none do. */
function ownedBy(live: KubeObject): string | undefined {
  const own = entriesOf(live).find(({ manager, operation, subresource }) => {
    return manager === fieldManager && operation === 'Apply' && !subresource;
  });
  return own && hashOf(Buffer.from(JSON.stringify(own.fieldsV1)));
}

/** What an autoscaler decides is no change by hand. Our own controllers write as `kontiki`, people as their program. */
const isScaledByUs = (live: KubeObject) =>
  entriesOf(live).some(({ manager, subresource, fieldsV1 }) => {
    const owned = (fieldsV1 as { 'f:spec'?: Record<string, unknown> } | undefined)?.['f:spec'];
    return manager === 'kontiki' && subresource === 'scale' && owned?.['f:replicas'] !== undefined;
  });
