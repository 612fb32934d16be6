/**
 * An in-memory index of each node's pods and the objects they reference. An agent may read no other pods, ConfigMaps, Secrets or
 * PVCs, except what Ingresses, Gateways and volumes need. It watches this peer's store, so it has a pod's references before an
 * agent sees the pod through this peer.
 */

import { deviceClaimNamesOf } from '../../../machinery/devices/pod-claims.ts';
import type { Pod } from '../../../machinery/kinds/types.ts';
import { referencesOf } from '../../../machinery/pods/pod-references.ts';
import { claimNamesOf } from '../../../machinery/volumes/pod-claims.ts';
import type { StoreReader, StoreRecord } from '../../../store/types.ts';
import { objectOf } from '../../objects/stored-objects.ts';
import { type PodChange, PodsByNode } from '../../reads/pods-by-node.ts';
import type { NodeReferences } from '../node-rules.ts';
import { RouteReferences } from './ingress-secrets.ts';
import { isAttachmentOf, isClaimStoredOn, isNamedByVolume, isSliceOf } from './volume-objects.ts';

/** How a pod changed since it was last counted. */
interface Change {
  counted: StoreRecord | undefined;
  now: StoreRecord | undefined;
}

export class PodReferences implements NodeReferences {
  readonly #store: StoreReader;
  /** Node → `RESOURCE/NAMESPACE/NAME` → number of its pods that reference it. */
  readonly #counts = new Map<string, Map<string, number>>();
  /** Node → pod key → change. Counted lazily when the node is queried, so that pod writes do not pay for parsing. */
  readonly #changes = new Map<string, Map<string, Change>>();
  readonly #routes: RouteReferences;
  readonly pods: PodsByNode;

  constructor(store: StoreReader) {
    this.#store = store;
    this.#routes = new RouteReferences(store);
    this.pods = new PodsByNode(store, {
      onReset: () => {
        this.#counts.clear();
        this.#changes.clear();
      },
      onChange: (change) => this.#change(change),
    });
  }

  close(): void {
    this.pods.close();
    this.#routes.forget();
  }

  has(node: string, resource: string, namespace: string, name: string): boolean {
    this.#countChanges(node);
    if (this.#counts.get(node)?.has(`${resource}/${namespace}/${name}`)) return true;
    if (resource === 'resourceslices') return isSliceOf(this.#store, node, name);
    if (resource === 'volumeattachments') return isAttachmentOf(this.#store, node, name);
    if (resource === 'persistentvolumeclaims') return isClaimStoredOn(this.#store, node, `${namespace}/${name}`);
    if (this.#routes.has(resource, namespace, name)) return true;
    return resource === 'secrets' && isNamedByVolume(this.#store, this.#claimsOf(node), namespace, name);
  }

  #claimsOf(node: string): string[] {
    const prefix = 'persistentvolumeclaims/';
    const keys = [...(this.#counts.get(node)?.keys() ?? [])];
    return keys.filter((key) => key.startsWith(prefix)).map((key) => key.slice(prefix.length));
  }

  #change({ key, before, now }: PodChange): void {
    for (const node of new Set([...before.nodes, ...now.nodes])) {
      const changes = this.#changes.getOrInsertComputed(node, () => new Map<string, Change>());
      const change = changes.get(key) ?? { counted: before.nodes.includes(node) ? before.record : undefined, now: undefined };
      change.now = now.nodes.includes(node) ? now.record : undefined;
      if (change.counted || change.now) changes.set(key, change);
      else changes.delete(key);
      if (changes.size === 0) this.#changes.delete(node);
    }
  }

  #countChanges(node: string): void {
    for (const { counted, now } of this.#changes.get(node)?.values() ?? []) {
      if (now) this.#count(node, now, 1);
      if (counted) this.#count(node, counted, -1);
    }
    this.#changes.delete(node);
  }

  #count(node: string, record: StoreRecord, by: 1 | -1): void {
    const pod = objectOf(record) as Pod;
    const { metadata, spec } = pod;
    if (spec?.nodeName !== node) return;
    const counts = this.#counts.get(node) ?? new Map<string, number>();
    const { configMaps, secrets } = referencesOf(spec);
    const named = [
      ['pods', metadata.name],
      ['serviceaccounts', spec.serviceAccountName || 'default'],
      ...[...configMaps].map((name) => ['configmaps', name]),
      ...[...secrets].map((name) => ['secrets', name]),
      ...claimNamesOf(pod).map((name) => ['persistentvolumeclaims', name]),
      ...deviceClaimNamesOf(pod).map((name) => ['resourceclaims', name]),
    ];
    for (const [resource, name] of named) {
      const key = `${resource}/${metadata.namespace}/${name}`;
      const count = (counts.get(key) ?? 0) + by;
      if (count > 0) counts.set(key, count);
      else counts.delete(key);
    }
    if (counts.size > 0) this.#counts.set(node, counts);
    else this.#counts.delete(node);
  }
}
