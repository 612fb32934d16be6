/** Finds the objects whose routes are closed for another object's access rule, so that their owners can be told. Pure. */
import type { KubeObject } from '../machinery/kinds/types.ts';
import { closesRoute } from './access.ts';
import type { Routing } from './model.ts';
import type { ClaimedHost } from './problems.ts';

interface ScopedObject {
  kind: string;
  object: KubeObject;
  /** Of its dedicated address, if it has one. */
  scope: string | undefined;
}

export interface ClosingObject extends ScopedObject {
  closes: readonly ClaimedHost[];
}

export interface ServedObject extends ScopedObject, Pick<Routing, 'routes'> {
  /** A Gateway route's backend may be in another namespace, whose rules then close it. */
  namespaceOf?(backend: string): string;
}

/** The message for each closed object. It names the first object that closes it. */
export function closedObjects(served: readonly ServedObject[], closing: readonly ClosingObject[]): Map<KubeObject, string> {
  const tests = closing.map((closer) => ({ closer, closes: closesRoute(closer.closes) }));
  const byGroup = Map.groupBy(tests, ({ closer }) => `${closer.scope} ${closer.object.metadata.namespace}`);

  function messageFor({ kind, object, scope, routes, namespaceOf }: ServedObject): string | undefined {
    const own = object.metadata.namespace ?? '';
    // Its own problems say what it closes, and an Ingress's also what other Ingresses do.
    const isKnown = (closer: ClosingObject) =>
      closer.kind === kind &&
      (kind === 'Ingress' || (closer.object.metadata.namespace === own && closer.object.metadata.name === object.metadata.name));

    for (const route of routes) {
      const namespace = namespaceOf?.(route.backend) ?? own;
      const found = byGroup
        .get(`${scope} ${namespace}`)
        ?.find(({ closer, closes }) => !isKnown(closer) && closes(route, namespace));
      if (!found) continue;

      const by = namespace === own ? `of ${found.closer.kind} ${found.closer.object.metadata.name}` : `in namespace ${namespace}`;
      return `It is closed, and requests get HTTP 403: an access rule ${by} cannot be applied on the same host`;
    }
    return undefined;
  }

  return new Map(
    served.flatMap((one) => {
      const message = messageFor(one);
      return message ? [[one.object, message] as const] : [];
    }),
  );
}
