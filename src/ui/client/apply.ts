/** Applies pasted YAML by server-side apply. Only what a dry run has shown is written. */
import { type PastedObject, type PastedObjects, parseManifestsPath } from '../../machinery/manifests/pasted.ts';
import { call, ServerFailure } from './call.ts';
import { Outdated } from './guarded-write.ts';
import { pathOf } from './kinds.ts';
import { commit, dryRun, readLive, unlessMissing, type Write } from './previewed-write.ts';

interface Target {
  object: PastedObject;
  /** Undefined for a cluster-scoped object. */
  namespace?: string | undefined;
}

interface Tried extends Target {
  state: 'new' | 'changed' | 'unchanged' | 'applied';
  /** As in the dashboard's URLs. */
  kindName: string;
  write: Write;
  after: string;
}

/** `deferred`: its dry run needs a Namespace or a CRD that the same text creates. */
export type Change = Tried | (Target & { state: 'refused' | 'deferred'; why: string });

interface Discovered {
  resources: { name: string; kind: string; namespaced: boolean }[];
}

export const isPending = (change: Change): change is Tried => change.state === 'new' || change.state === 'changed';

/** Writes nothing. `namespace` is for objects that name none. Rejects with ServerFailure if the text cannot be parsed. */
export async function preview(text: string, namespace: string): Promise<Change[]> {
  const { items } = await call<PastedObjects>(parseManifestsPath, { method: 'POST', type: 'application/yaml', body: text });
  const discovered = new Map<string, Discovered | undefined>();
  const changes: Change[] = [];

  for (const object of items) {
    const { apiVersion } = object;
    if (!discovered.has(apiVersion)) discovered.set(apiVersion, await discover(apiVersion));
    const change = await changeOf(object, namespace, discovered.get(apiVersion), changes);
    const twin = changes.find((earlier) => identityOf(earlier) === identityOf(change));
    const why = twin && `line ${object.line}: this object is already in line ${twin.object.line}; remove one of them`;
    changes.push(why ? { object, namespace: change.namespace, state: 'refused', why } : change);
  }
  return changes;
}

/** It is the same in each version of a kind. */
function identityOf({ object, ...change }: Change): string {
  const namespace = 'namespace' in change ? change.namespace : object.namespace;
  return JSON.stringify([groupVersionOf(object.apiVersion)[0], object.kind, namespace, object.name]);
}

/** Writes the pending changes in order, and stops at the first failure. */
export async function apply(changes: readonly Change[]): Promise<Change[]> {
  const results = [...changes];
  for (const [index, change] of changes.entries()) {
    if (!isPending(change)) continue;

    const why = await write(change);
    results[index] = why === undefined ? { ...change, state: 'applied' } : { ...change, state: 'refused', why };
    if (why !== undefined) break;
  }
  return results;
}

/** Resolves with the reason if it was not written. */
async function write(change: Tried): Promise<string | undefined> {
  try {
    await commit(change.write);
    return undefined;
  } catch (error) {
    return isRefusal(error) ? error.message : 'The node did not respond. Preview again to see if it was applied.';
  }
}

const isRefusal = (error: unknown) => error instanceof ServerFailure || error instanceof Outdated;

async function changeOf(
  object: PastedObject,
  usualNamespace: string,
  discovered: Discovered | undefined,
  earlier: readonly Change[],
): Promise<Change> {
  const { apiVersion, kind, name } = object;
  const pending = (wanted: string) => earlier.filter((change) => isPending(change) && change.object.kind === wanted);
  const [group, version] = groupVersionOf(apiVersion);

  const found = discovered?.resources.find((each) => each.kind === kind && !each.name.includes('/'));
  if (!found) {
    const isDefined = pending('CustomResourceDefinition').some((definition) => definition.object.name.endsWith(`.${group}`));
    if (isDefined) return { object, state: 'deferred', why: 'Its dry run follows when its CRD exists.' };
    return { object, state: 'refused', why: `This cluster has no kind ${kind} in ${apiVersion}.` };
  }

  const namespace = found.namespaced ? (object.namespace ?? usualNamespace) : undefined;
  if (pending('Namespace').some((change) => change.state === 'new' && change.object.name === namespace))
    return { object, namespace, state: 'deferred', why: 'Its dry run follows when its namespace exists.' };

  const path = pathOf({ group, version, resource: found.name, namespaced: found.namespaced }, namespace, name);
  const place = { path, hasStatus: discovered?.resources.some((each) => each.name === `${found.name}/status`) ?? false };
  try {
    const before = (await readLive(place)).text;
    const write: Write = { ...place, how: 'apply', json: object.json, before };
    const after = await dryRun(write, object);
    const state = before === '' ? 'new' : before === after ? 'unchanged' : 'changed';
    const kindName = group ? `${found.name}.${group}` : found.name;
    return { object, namespace, state, kindName, write, after };
  } catch (error) {
    if (!isRefusal(error)) throw error;
    return { object, namespace, state: 'refused', why: error.message };
  }
}

function groupVersionOf(apiVersion: string): [group: string, version: string] {
  const [first = '', second] = apiVersion.split('/');
  return second === undefined ? ['', first] : [first, second];
}

/** The dashboard's list of kinds has only preferred versions, and may lack a new CRD. Undefined if it is not served. */
async function discover(apiVersion: string): Promise<Discovered | undefined> {
  if (!/^(?:[a-z0-9][a-z0-9.-]*\/)?[a-z][a-z0-9-]*$/.test(apiVersion)) return undefined;
  return call<Discovered>(`/${apiVersion.includes('/') ? 'apis' : 'api'}/${apiVersion}`).catch(unlessMissing);
}
