/** The kind of a service, how many pods it has and what happens when they end: `deploy`, `scale` and `restart`. */
import type { KubeObject, PodTemplateSpec } from '../../machinery/types.ts';
import { projectLabel, serviceLabel } from '../names.ts';
import { numberOf, pairsOf, wordOf } from '../value.ts';
import { awaitedStateOf, withDependencies } from './dependencies.ts';
import { at, type Scope, tellOf, tellOthers } from './scope.ts';

const read = ['mode', 'replicas', 'resources', 'placement', 'restart_policy', 'labels', 'update_config', 'endpoint_mode'];

export interface Shape {
  kind: 'Deployment' | 'StatefulSet' | 'DaemonSet' | 'Job';
  replicas: number;
}

export function shapeOf(scope: Scope, has: { namedClaim: boolean; anonymousVolumes: boolean }): Shape {
  const { fields } = scope;
  if (restartOf(scope) === 'once') return { kind: 'Job', replicas: 1 };
  if (wordOf(at(fields, 'deploy', 'mode')) === 'global') return { kind: 'DaemonSet', replicas: 1 };
  const replicas = numberOf(at(fields, 'deploy', 'replicas') ?? fields.get('scale')) ?? 1;
  // Only a StatefulSet gives each replica a PVC of its own.
  return { kind: has.namedClaim || (has.anonymousVolumes && replicas > 1) ? 'StatefulSet' : 'Deployment', replicas };
}

export interface Storage {
  keepsData: boolean;
  claimTemplate: object | undefined;
}

export function workloadOf(scope: Scope, { kind, replicas }: Shape, plain: PodTemplateSpec, storage: Storage): KubeObject {
  const { fields, name, project } = scope;
  const deploy = fields.get('deploy');
  tellOthers(scope, deploy, 'deploy', read);
  const template = withDependencies(scope, plain);
  const matchLabels = { [projectLabel]: project.name, [serviceLabel]: name };
  const metadata: KubeObject['metadata'] = { name };
  if (kind === 'Job') {
    const isLast = wordOf(fields.get('restart')) === 'no' && !fields.has('depends_on');
    const spec = { ...template.spec!, restartPolicy: isLast ? 'Never' : 'OnFailure' };
    return {
      apiVersion: 'batch/v1',
      kind: 'Job',
      metadata,
      spec: { ...(isLast && { backoffLimit: 0 }), template: { ...template, spec } },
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
  // Otherwise the old pod would still write when the new one begins.
  const strategy = keepsData || order === 'stop-first' ? { type: 'Recreate' } : undefined;
  return {
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata,
    spec: { replicas, ...(strategy && { strategy }), ...common },
  } as KubeObject;
}

/** `once`: it does its work and ends. */
function restartOf(scope: Scope): 'once' | 'always' {
  const { fields, project, service } = scope;
  const policy = at(fields, 'deploy', 'restart_policy', 'condition') ?? fields.get('restart');
  const word = wordOf(policy);
  const isAwaited = [...project.services.values()].some(
    (other) => awaitedStateOf(pairsOf(other.fields.get('depends_on')).get(service)) === 'completed',
  );
  if (isAwaited || word === 'no' || word === 'none' || word === 'false') return 'once';
  if (policy && word?.startsWith('on-failure'))
    tellOf(scope, policy, 'restart', 'the container is also restarted after a successful exit');
  return 'always';
}
