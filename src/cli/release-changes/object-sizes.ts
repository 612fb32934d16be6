/** Finds the objects that are over the limits on values, among the built-in kinds that can plausibly grow that large. */
import { exceededLimits, sizeOf } from '../../machinery/bodies/object-size.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import * as r from '../../machinery/resources/resources.ts';
import { anyOf, type Finder, objects, workloads } from './survey.ts';

const kinds = [
  r.configMaps,
  r.services,
  r.endpoints,
  r.ingresses,
  r.networkPolicies,
  r.roles,
  r.clusterRoles,
] as r.Resource<KubeObject>[];

function isOversized(object: KubeObject, isCustom = false): boolean {
  const { managedFields: _, ...metadata } = object.metadata;
  return exceededLimits(sizeOf({ ...object, metadata }), isCustom).length > 0;
}

export const oversizedObjects: Finder = anyOf(
  ...kinds.map((kind) => objects(kind, (object) => isOversized(object))),
  objects(r.customResourceDefinitions, (definition) => isOversized(definition, true)),
  workloads((pod) => isOversized(pod)),
);
