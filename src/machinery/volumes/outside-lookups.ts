/** Gives `outsideWriteOf` its objects where no informer has them. */
import type { KubeObject, Pod } from '../kinds/types.ts';
import type { Resource } from '../resources/resources.ts';
import { type Lookup, lookedUp, type OutsideWrite, outsideWriteOf } from './outside-writers.ts';

const keyOf = ({ kind }: Resource, namespace: string | undefined, name: string) => `${kind}/${namespace ?? ''}/${name}`;

/** For many pods: lists each kind once. */
export async function listedLookup(list: (resource: Resource) => Promise<readonly KubeObject[]>): Promise<Lookup> {
  const objects = new Map<string, KubeObject>();
  for (const resource of lookedUp) {
    for (const one of await list(resource)) objects.set(keyOf(resource, one.metadata.namespace, one.metadata.name), one);
  }
  return ((...named) => objects.get(keyOf(...named))) as Lookup;
}

/** For one pod: reads only the objects that the decision needs, each once. */
export async function readOutsideWrite(
  pod: Pod,
  read: (...named: Parameters<typeof keyOf>) => Promise<KubeObject | undefined>,
): Promise<OutsideWrite | undefined> {
  const objects = new Map<string, KubeObject | undefined>();
  for (;;) {
    const unread: Parameters<typeof keyOf>[] = [];
    const find = (...named: Parameters<typeof keyOf>) => {
      if (!objects.has(keyOf(...named))) unread.push(named);
      return objects.get(keyOf(...named));
    };

    const write = outsideWriteOf(pod, find as Lookup);
    if (!unread[0]) return write;
    objects.set(keyOf(...unread[0]), await read(...unread[0]));
  }
}
