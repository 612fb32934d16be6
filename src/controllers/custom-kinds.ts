/** Watches the custom resources of established CRDs. Controllers that watch the same kind share one cache. */

import { Informer } from '../machinery/client/informer.ts';
import { SharedInformerCaches } from '../machinery/client/shared-informer-caches.ts';
import { type CustomResourceDefinition, isEstablished } from '../machinery/custom/definition.ts';
import type { KubeObject } from '../machinery/kinds/types.ts';
import * as r from '../machinery/resources/resources.ts';
import type { ControllerContext } from './context.ts';

/** A kind and an informer that holds only ownership metadata. */
export interface Source {
  resource: r.Resource;
  informer: Informer<KubeObject>;
}

interface WatchedKind {
  source: Source;
  /** Identifies the CRD and version. A change restarts the watch. */
  identity: string;
  stop: AbortController;
}

/** A controller's callbacks for each kind. */
export interface KindHandler {
  follow(source: Source): void;
  /** Called when the kind's informer has synced. */
  reconsider(source: Source): void;
  /** The kind is no longer watched. `gone`: its CRD was deleted. */
  forget(source: Source, gone: boolean): void;
}

/** One cache per kind identity, since a later kind with the same name may have another version. */
const cachesOf = new WeakMap<ControllerContext, Map<string, SharedInformerCaches>>();

/** Stops on the signal, or when the returned function is called. */
export function watchCustomKinds(
  context: ControllerContext,
  { follow, reconsider, forget }: KindHandler,
  signal: AbortSignal,
): () => void {
  const { client, clock, random, logger, definitions } = context;
  const watched = new Map<string, WatchedKind>();
  const shared = cachesOf.getOrInsertComputed(context, () => new Map<string, SharedInformerCaches>());
  let over = false;

  function drop(name: string, gone = false): void {
    const known = watched.get(name);
    if (!known) return;
    watched.delete(name);
    shared.delete(known.identity);
    known.stop.abort(new Error('the CRD was deleted'));
    forget(known.source, gone);
  }

  function consider(definition: CustomResourceDefinition): void {
    const { name, uid } = definition.metadata;
    const resource = r.definedResource(definition);
    const identity = JSON.stringify([uid, resource]);
    if (watched.get(name)?.identity === identity) return;
    drop(name);
    if (!isEstablished(definition)) return;
    const caches = shared.getOrInsertComputed(identity, () => new SharedInformerCaches());
    const informer = new Informer<KubeObject>({ client, resource, ownershipOnly: true, clock, random, logger, caches });
    const stop = new AbortController();
    const source = { resource, informer };
    watched.set(name, { source, identity, stop });
    follow(source);
    const both = AbortSignal.any([signal, stop.signal]);
    void informer.start(both);
    const known = () => watched.get(name)?.source === source && reconsider(source);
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
    for (const name of [...watched.keys()]) drop(name);
  };
}
