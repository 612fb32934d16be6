/** Watches the custom resources of established CRDs. Controllers that watch the same kind share one cache. */

import { Informer } from '../machinery/client/informer.ts';
import { SharedCopies } from '../machinery/client/shared-copies.ts';
import { type CustomResourceDefinition, isEstablished } from '../machinery/custom/definition.ts';
import * as r from '../machinery/resources.ts';
import type { KubeObject } from '../machinery/types.ts';
import type { ControllerContext } from './context.ts';

/** A kind and an informer that holds only ownership metadata. */
export interface Source {
  resource: r.Resource;
  informer: Informer<KubeObject>;
}

interface Followed {
  source: Source;
  /** Identifies the CRD and version. A change restarts the watch. */
  identity: string;
  stop: AbortController;
}

/** A controller's callbacks for each kind. */
export interface KindFollower {
  follow(source: Source): void;
  /** Called when the kind's informer has synced. */
  reconsider(source: Source): void;
  /** The kind is no longer watched. `gone`: its CRD was deleted. */
  forget(source: Source, gone: boolean): void;
}

/** One cache per kind identity, since a later kind with the same name may have another version. */
const copiesOf = new WeakMap<ControllerContext, Map<string, SharedCopies>>();

/** Stops on the signal, or when the returned function is called. */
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
