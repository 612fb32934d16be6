/** Follows user-defined kinds while they are established. Loops that follow the same kind share one copy of its objects. */

import { Informer } from '../machinery/client/informer.ts';
import { SharedCopies } from '../machinery/client/shared-copies.ts';
import { type CustomResourceDefinition, isEstablished } from '../machinery/custom/definition.ts';
import * as r from '../machinery/resources.ts';
import type { KubeObject } from '../machinery/types.ts';
import type { ControllerContext } from './context.ts';

/** A kind with its objects, of which only what concerns ownership is known. */
export interface Source {
  resource: r.Resource;
  informer: Informer<KubeObject>;
}

interface Followed {
  source: Source;
  /** Identifies definition and version. If it changes, the kind is followed anew. */
  identity: string;
  stop: AbortController;
}

/** What a loop does with each kind. */
export interface KindFollower {
  follow(source: Source): void;
  /** Called when all objects of the kind are known. */
  reconsider(source: Source): void;
  /** The kind is no longer followed. `gone`: it was deleted. */
  forget(source: Source, gone: boolean): void;
}

/** Keyed by the identity of a kind. It has a copy of its own, since the next kind of the same name may have another version. */
const copiesOf = new WeakMap<ControllerContext, Map<string, SharedCopies>>();

/** Ends with the signal, or with the function that it returns. */
export function followDefined(
  context: ControllerContext,
  { follow, reconsider, forget }: KindFollower,
  signal: AbortSignal,
): () => void {
  const { client, clock, random, logger } = context;
  const definitions = context.informer(r.customResourceDefinitions);
  const followed = new Map<string, Followed>();
  const shared = copiesOf.get(context) ?? new Map<string, SharedCopies>();
  copiesOf.set(context, shared);
  let over = false;

  function drop(name: string, gone = false): void {
    const known = followed.get(name);
    if (!known) return;
    followed.delete(name);
    shared.delete(known.identity);
    known.stop.abort(new Error('the CRD was deleted'));
    forget(known.source, gone);
  }

  function consider(definition: CustomResourceDefinition): void {
    const { name, uid } = definition.metadata;
    const resource = r.definedResource(definition);
    const identity = JSON.stringify([uid, resource]);
    if (followed.get(name)?.identity === identity) return;
    drop(name);
    if (!isEstablished(definition)) return;
    const copies = shared.get(identity) ?? new SharedCopies();
    shared.set(identity, copies);
    const informer = new Informer<KubeObject>({ client, resource, ownershipOnly: true, clock, random, logger, copies });
    const stop = new AbortController();
    const source = { resource, informer };
    followed.set(name, { source, identity, stop });
    follow(source);
    const both = AbortSignal.any([signal, stop.signal]);
    void informer.start(both);
    const known = () => followed.get(name)?.source === source && reconsider(source);
    // It rejects only with the signal's reason.
    informer.synced(both).then(known, () => undefined);
  }

  for (const definition of definitions.list()) consider(definition);
  definitions.onChange(({ type, object }) => {
    if (over) return;
    if (type === 'deleted') drop(object.metadata.name, true);
    else consider(object);
  });
  return () => {
    over = true;
    for (const name of [...followed.keys()]) drop(name);
  };
}
