/** Maintains the EndpointSlices of every Service with a selector. Names are generated, so a stale cache must not cause duplicates. */

import { errorMessage } from '../../lib/errors.ts';
import { keyOf, splitKey } from '../../machinery/client/informer.ts';
import { candidatesByLabels } from '../../machinery/client/label-index.ts';
import type { EndpointSlice, Node, Service } from '../../machinery/kinds/types.ts';
import { managedByLabel, serviceNameLabel, sliceManager } from '../../machinery/network/slice-labels.ts';
import * as r from '../../machinery/resources/resources.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import { isNamespaceTerminating, isReason, mayTakeEffect } from '../../machinery/values/status.ts';
import type { Controller, ControllerContext } from '../context.ts';
import { Expectations } from '../expectations.ts';
import { controllerReference } from '../ownership.ts';
import { queueController } from '../queue-controller.ts';
import { selectorOf, watchServiceBackends } from '../service-backends.ts';
import { unreadyIfUnreachable } from '../unreachable-pods.ts';
import { planSlices, type Zones } from './plan.ts';
import { wantsZoneHints, weightOf, zoneLabel, zoneShares } from './zone-hints.ts';

const byService = 'service';

export function endpointSliceController(context: ControllerContext): Controller {
  const { client, clock, services, pods, nodes } = context;
  const slices = context.informer(r.endpointSlices);
  const expectations = new Expectations(clock);
  const recorder = context.recorder('endpoint-slice-controller');
  /** Zone hint states already reported in events, by Service. */
  const reported = new Map<string, Record<string, string>>();
  slices.addIndex(byService, (slice) => [serviceKey(slice) ?? []].flat());
  const controller = queueController(context, {
    name: 'endpointslice',
    keysOf: r.services,
    concurrency: 4,
    reconcile: reportingRefusals,
  });
  const versionStateOf = watchServiceBackends(context, controller.queue);
  nodes.onChange(({ type, object, previous }) => {
    // The initial list enqueues all Services.
    if (!nodes.isSynced) return;
    const [before, now] = type === 'deleted' ? [object, undefined] : [previous, object];
    const moved = zoneOf(before) !== zoneOf(now);
    if (!moved && sameJson(before && weightOf(before), now && weightOf(now))) return;
    for (const service of services.list()) if (moved || wantsZoneHints(service)) controller.queue.add(keyOf(service));
  });
  slices.onChange(({ type, object }) => {
    const key = serviceKey(object);
    if (!key) return;
    if (type === 'added') expectations.creationSeen(key);
    if (type === 'deleted') expectations.deletionSeen(key, object.metadata.uid ?? '');
    controller.queue.add(key);
  });

  /** A quota or a policy may refuse a slice, which leaves the Service without its pods. */
  async function reportingRefusals(key: string, signal: AbortSignal): Promise<void> {
    try {
      await reconcile(key, signal);
    } catch (error) {
      const { namespace, name } = splitKey(key);
      const service = services.get(namespace, name);
      if (service && isReason(error, 'Forbidden') && !isNamespaceTerminating(error))
        recorder.record(service, 'Warning', 'FailedToUpdateEndpointSlices', errorMessage(error));
      throw error;
    }
  }

  async function reconcile(key: string, signal: AbortSignal): Promise<void> {
    const { namespace = '', name } = splitKey(key);
    const service = services.get(namespace, name);
    const existing = slices.byIndex(byService, key);
    if (!service) {
      expectations.forget(key);
      reported.delete(key);
      for (const slice of existing) await remove(slice, signal);
      return;
    }
    if (!selectorOf(service) || service.metadata.deletionTimestamp) return;
    if (!expectations.met(key)) return controller.queue.addAfter(key, expectations.timeoutMs);
    const candidates = unreadyIfUnreachable(context, candidatesByLabels(pods, namespace, selectorOf(service)));
    const zones: Zones = {
      of: (nodeName) => zoneOf(nodes.get(undefined, nodeName)),
      shares: () => zoneShares(nodes.list()),
    };
    const plan = planSlices(service, candidates, existing, zones, versionStateOf);
    reportHints(service, plan.zoneHints);
    // Create and extend slices first, since an address can move between slices.
    for (const { addressType, ports, endpoints, labels } of plan.create) {
      const ownerReferences = [controllerReference(service, r.services)];
      const metadata = { generateName: `${name}-`, namespace, labels, ownerReferences };
      expectations.expectCreations(key, 1);
      try {
        await client.create(r.endpointSlices, { metadata, addressType, ports, endpoints }, { namespace, signal });
      } catch (error) {
        if (!mayTakeEffect(error)) expectations.creationSeen(key);
        throw error;
      }
    }
    for (const { slice, content } of plan.update) {
      const metadata = { ...slice.metadata, labels: content.labels };
      await client.update(r.endpointSlices, { ...slice, metadata, endpoints: content.endpoints }, { signal });
    }
    for (const slice of plan.delete) {
      const uid = slice.metadata.uid ?? '';
      expectations.expectDeletions(key, [uid]);
      let deleted = false;
      try {
        deleted = await remove(slice, signal);
      } finally {
        if (!deleted) expectations.deletionSeen(key, uid);
      }
    }
  }

  /** Reports only changes. */
  function reportHints(service: Service, hints: Record<string, string> = {}): void {
    const key = keyOf(service);
    const before = reported.get(key) ?? {};
    for (const [family, why] of Object.entries(hints)) {
      if (before[family] === why) continue;
      const disabled = `Topology aware hints are disabled: ${why} (${family})`;
      if (why) recorder.record(service, 'Warning', 'TopologyAwareHintsDisabled', disabled);
      else recorder.record(service, 'Normal', 'TopologyAwareHintsEnabled', `Topology aware hints are enabled (${family})`);
    }
    if (Object.keys(hints).length > 0) reported.set(key, hints);
    else reported.delete(key);
  }

  /** False when it no longer existed. */
  async function remove({ metadata: { namespace = '', name, uid } }: EndpointSlice, signal: AbortSignal): Promise<boolean> {
    try {
      await client.delete(r.endpointSlices, name, { namespace, preconditions: { uid: uid ?? '' }, signal });
      return true;
    } catch (error) {
      if (!isReason(error, 'NotFound')) throw error;
      return false;
    }
  }

  return controller;
}

const zoneOf = (node: Node | undefined) => node?.metadata.labels?.[zoneLabel];

/** The service of a slice that this controller manages; other slices are ignored. */
function serviceKey({ metadata: { labels, namespace } }: EndpointSlice): string | undefined {
  const name = labels?.[serviceNameLabel];
  return name && labels?.[managedByLabel] === sliceManager ? `${namespace}/${name}` : undefined;
}
