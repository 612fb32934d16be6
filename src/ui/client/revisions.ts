/** Restarts a workload, and rolls a Deployment back. */
import { sameJson } from '../../machinery/values/same-json.ts';
import { call } from './call.ts';
import { guardedWrite, Outdated } from './guarded-write.ts';
import { type Kind, pathOf } from './kinds.ts';
import type { KubeObject } from './live.ts';

export const revisionOf = ({ metadata }: KubeObject) => Number(metadata.annotations?.['deployment.kubernetes.io/revision'] ?? 0);
export const isPaused = ({ spec }: KubeObject) => spec?.paused === true;

/** A paused Deployment starts no rollout, and its template may hold a staged change. */
function requireResumed(workload: KubeObject): void {
  const { name, namespace } = workload.metadata;
  if (isPaused(workload))
    throw new Error(`${name} is paused. Resume it first: kubectl rollout resume deployment/${name} -n ${namespace}`);
}

/** `template` gets the live workload, and may refuse it. */
async function setTemplate(kind: Kind, shown: KubeObject, template: (live: KubeObject) => unknown): Promise<void> {
  const { namespace, name, uid } = shown.metadata;
  const path = pathOf(kind, namespace, name);
  await guardedWrite(
    () => call<KubeObject>(path),
    (live) => {
      if (live.metadata.uid !== uid) throw new Outdated(`${name} was replaced in the meantime. Nothing was changed.`);
      requireResumed(live);
      const body = [
        { op: 'replace', path: '/metadata/resourceVersion', value: live.metadata.resourceVersion },
        { op: 'replace', path: '/spec/template', value: template(live) },
      ];
      return call(path, { method: 'PATCH', type: 'application/json-patch+json', body });
    },
  );
}

const templateOf = ({ spec }: KubeObject) => structuredClone(spec?.template) as KubeObject;

/** Like `kubectl rollout restart`. */
export function restart(kind: Kind, workload: KubeObject): Promise<void> {
  return setTemplate(kind, workload, (live) => {
    const template = templateOf(live);
    const annotations = { ...template.metadata?.annotations, 'kubectl.kubernetes.io/restartedAt': new Date().toISOString() };
    return { ...template, metadata: { ...template.metadata, annotations } };
  });
}

/** The ReplicaSet of the revision before that of `deployment`, if it is still there. */
export async function previousRevision(deployment: KubeObject): Promise<KubeObject | undefined> {
  const { namespace = '', uid } = deployment.metadata;
  const { items } = await call<{ items: KubeObject[] }>(`/apis/apps/v1/namespaces/${namespace}/replicasets`);
  const own = items.filter(({ metadata }) => metadata.ownerReferences?.some((owner) => owner.uid === uid));
  return own.filter((set) => revisionOf(set) < revisionOf(deployment)).sort((a, b) => revisionOf(b) - revisionOf(a))[0];
}

/** Like `kubectl rollout undo --to-revision`, but only from the revision of `shown`. */
export function rollBack(kind: Kind, shown: KubeObject, to: KubeObject | undefined): Promise<void> {
  return setTemplate(kind, shown, (live) => {
    // The controller counts a revision only after the template has changed.
    if (revisionOf(live) !== revisionOf(shown) || !sameJson(live.spec?.template, shown.spec?.template))
      throw new Outdated(`${shown.metadata.name} is no longer at revision ${revisionOf(shown)}. Nothing was rolled back.`);
    if (!to) throw new Error('There is no previous revision.');

    const template = templateOf(to);
    delete template.metadata.labels?.['pod-template-hash'];
    return template;
  });
}
