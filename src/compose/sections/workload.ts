/** A pod's workload: kind, replicas and update strategy. */

import type { KubeObject, PodTemplateSpec } from '../../machinery/kinds/types.ts';
import { isTraefikLabel } from '../names.ts';
import { contentKeysOf } from '../pod-content.ts';
import { pairsOf, wordOf } from '../value.ts';
import { needsCaller } from './callers.ts';
import { isGlobal, isJob, replicasOf, restartsMaxOf } from './restart.ts';
import { at, isOnHost, objectNameOf, reportField, reportUnknownKeys, type Scope, selectorOf } from './scope.ts';

export interface Shape {
  kind: 'Deployment' | 'StatefulSet' | 'DaemonSet' | 'Job';
  replicas: number;
}

export function shapeOf(scope: Scope, has: { namedClaim: boolean; anonymousVolumes: boolean }): Shape {
  if (isJob(scope)) return { kind: 'Job', replicas: 1 };
  if (isGlobal(scope)) return { kind: 'DaemonSet', replicas: 1 };
  const replicas = replicasOf(scope);
  // Only a StatefulSet gives each replica a PVC of its own.
  return { kind: has.namedClaim || (has.anonymousVolumes && replicas > 1) ? 'StatefulSet' : 'Deployment', replicas };
}

export function reportDeploy(scope: Scope): void {
  const below = (...path: string[]) => at(scope.fields, 'deploy', ...path);
  const read = ['mode', 'replicas', 'resources', 'placement', 'restart_policy', 'update_config', 'endpoint_mode'];
  if ([...pairsOf(below('labels')).keys()].every(isTraefikLabel)) read.push('labels');
  reportUnknownKeys(scope, below(), 'deploy', read);
  reportUnknownKeys(scope, below('restart_policy'), 'deploy.restart_policy', ['condition', 'max_attempts']);
  reportUnknownKeys(scope, below('update_config'), 'deploy.update_config', ['order']);
  if (!['replicated', 'global'].includes(wordOf(below('mode')) ?? 'global')) reportField(scope, 'deploy.mode');
}

export interface Storage {
  keepsData: boolean;
  claimTemplate: object | undefined;
}

/** A new version may become ready and then crash. */
const minReadySeconds = 5;

export function workloadOf(scope: Scope, { kind, replicas }: Shape, template: PodTemplateSpec, storage: Storage): KubeObject {
  const { fields } = scope;
  const name = objectNameOf(scope);
  const metadata: KubeObject['metadata'] = { name };
  const withSpec = (spec: object) => ({ apiVersion: kind === 'Job' ? 'batch/v1' : 'apps/v1', kind, metadata, spec });
  if (kind === 'Job') {
    const backoffLimit = restartsMaxOf(scope);
    const spec = { ...template.spec!, restartPolicy: backoffLimit === 0 ? 'Never' : 'OnFailure' };
    return withSpec({ ...(backoffLimit !== undefined && { backoffLimit }), template: { ...template, spec } });
  }
  // Nothing in the template shows that a Secret has changed.
  if (contentKeysOf(template.spec).some((key) => key.startsWith('Secret/')))
    metadata.annotations = { 'kontiki.io/restart-on-change': 'true' };
  const common = { selector: { matchLabels: selectorOf(scope) }, template };
  const { keepsData, claimTemplate } = storage;
  // Beside the old version, the new one gets no calls.
  const order = needsCaller(scope) ? 'stop-first' : wordOf(at(fields, 'deploy', 'update_config', 'order'));
  if (kind === 'DaemonSet') {
    const canOverlap = !keepsData && !isOnHost(scope) && !fields.has('devices');
    const updateStrategy = { type: 'RollingUpdate', rollingUpdate: { maxSurge: 1, maxUnavailable: 0 } };
    return withSpec({ ...(order === 'start-first' && canOverlap && { updateStrategy, minReadySeconds }), ...common });
  }
  if (kind === 'StatefulSet') {
    const claims = claimTemplate && { volumeClaimTemplates: [claimTemplate] };
    return withSpec({ replicas, serviceName: name, podManagementPolicy: 'Parallel', ...common, ...claims });
  }
  const holdsNodeResources = order !== 'start-first' && (isOnHost(scope) || fields.has('devices'));
  // Otherwise the old pod would still be writing, or have the port or device, when the new one starts.
  const strategy = keepsData || holdsNodeResources || order === 'stop-first' ? { type: 'Recreate' } : undefined;
  return withSpec({ replicas, ...(strategy ? { strategy } : { minReadySeconds }), ...common });
}
