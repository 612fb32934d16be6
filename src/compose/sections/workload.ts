/** A pod's workload: kind, replicas and update strategy. */
import type { KubeObject, PodTemplateSpec } from '../../machinery/types.ts';
import { projectLabel, serviceLabel } from '../names.ts';
import { wordOf } from '../value.ts';
import { isGlobal, isJob, replicasOf, restartsMaxOf } from './restart.ts';
import { at, isEarlier, reportKey, reportUnknownKeys, type Scope } from './scope.ts';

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
  reportUnknownKeys(scope, below(), 'deploy', ['mode', 'replicas', 'resources', 'placement', 'restart_policy', 'update_config']);
  reportUnknownKeys(scope, below('restart_policy'), 'deploy.restart_policy', ['condition', 'max_attempts']);
  reportUnknownKeys(scope, below('update_config'), 'deploy.update_config', ['order']);
  if (!['replicated', 'global'].includes(wordOf(below('mode')) ?? 'global')) reportKey(scope, below('mode')!, 'deploy.mode');
}

export interface Storage {
  keepsData: boolean;
  claimTemplate: object | undefined;
}

export function workloadOf(scope: Scope, { kind, replicas }: Shape, template: PodTemplateSpec, storage: Storage): KubeObject {
  const { fields, name, project } = scope;
  const matchLabels = { [projectLabel]: project.name, [serviceLabel]: name };
  const metadata: KubeObject['metadata'] = { name };
  if (kind === 'Job') {
    const wasNever = wordOf(fields.get('restart')) === 'no' && !fields.has('depends_on');
    const backoffLimit = isEarlier(scope) ? (wasNever ? 0 : undefined) : restartsMaxOf(scope);
    const spec = { ...template.spec!, restartPolicy: backoffLimit === 0 ? 'Never' : 'OnFailure' };
    return {
      apiVersion: 'batch/v1',
      kind: 'Job',
      metadata,
      spec: { ...(backoffLimit !== undefined && { backoffLimit }), template: { ...template, spec } },
    } as KubeObject;
  }
  // Nothing in the template shows that a Secret has changed.
  if (template.spec?.volumes?.some(({ secret }) => secret)) metadata.annotations = { 'kontiki.io/restart-on-change': 'true' };
  const common = { selector: { matchLabels }, template };
  if (kind === 'DaemonSet') return { apiVersion: 'apps/v1', kind, metadata, spec: common } as KubeObject;
  const { keepsData, claimTemplate } = storage;
  if (kind === 'StatefulSet') {
    const claims = claimTemplate && { volumeClaimTemplates: [claimTemplate] };
    const spec = { replicas, serviceName: name, podManagementPolicy: 'Parallel', ...common, ...claims };
    return { apiVersion: 'apps/v1', kind: 'StatefulSet', metadata, spec } as KubeObject;
  }
  const order = wordOf(at(fields, 'deploy', 'update_config', 'order'));
  // Otherwise the old pod would still be writing when the new one starts.
  const strategy = keepsData || order === 'stop-first' ? { type: 'Recreate' } : undefined;
  return {
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata,
    spec: { replicas, ...(strategy && { strategy }), ...common },
  } as KubeObject;
}
