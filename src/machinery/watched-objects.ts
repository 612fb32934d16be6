/** How a watch names the ConfigMaps or Secrets that it is for: by `object=NAMESPACE/NAME/RESOURCEVERSION` for each. */
import { badRequest } from './status.ts';

export interface WatchedObject {
  namespace: string;
  name: string;
  /** The client knows the object as it was at this revision. */
  revision: number;
}

export const watchedObjectParameter = 'object';
/** The most objects of one watch: so many still fit into the head of a request with the longest names. */
export const watchedObjectsMax = 32;

export const canBeBundled = ({ group, resource }: { group: string; resource: string }): boolean =>
  group === '' && (resource === 'configmaps' || resource === 'secrets');

export const watchedObjectText = ({ namespace, name, revision }: WatchedObject): string => `${namespace}/${name}/${revision}`;

/** StatusError 400 for too many, and for other texts. */
export function parseWatchedObjects(texts: readonly string[]): WatchedObject[] {
  if (texts.length > watchedObjectsMax)
    throw badRequest(`a watch can select at most ${watchedObjectsMax} objects: use several watches`);
  return texts.map((text) => {
    const [, namespace, name, revision] = /^([^/]+)\/([^/]+)\/(\d{1,15})$/.exec(text) ?? [];
    if (!namespace || !name) throw badRequest(`object ${JSON.stringify(text)} is not in the form NAMESPACE/NAME/RESOURCEVERSION`);
    return { namespace, name, revision: Number(revision) };
  });
}
