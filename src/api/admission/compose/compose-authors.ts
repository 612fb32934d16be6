/** Admission: records who has written what a Compose rollback restores, so that it is restored with that user's rights. */
import type { Job } from '../../../machinery/kinds/kind-types.ts';
import type { KubeObject, Secret } from '../../../machinery/kinds/types.ts';
import { sameJson } from '../../../machinery/values/same-json.ts';
import { authorAnnotation, fallbackAnnotation, releaseLabel } from '../../../machinery/workloads/compose-release.ts';
import { standbyOfAnnotation } from '../../../machinery/workloads/compose-standby.ts';
import type { AdmissionPlugin } from '../types.ts';

/** Undefined: nothing is restored from this object. */
function restoredPartOf(object: KubeObject | undefined): unknown {
  const { labels, annotations } = object?.metadata ?? {};
  if (object?.kind === 'Secret')
    return labels?.[releaseLabel] === undefined ? undefined : [labels[releaseLabel], (object as Secret).data];
  if (!annotations?.[standbyOfAnnotation]) return annotations?.[fallbackAnnotation];

  const { [authorAnnotation]: _, ...others } = annotations;
  return [labels, others, (object as Job).spec];
}

const kinds = ['Secret', 'Deployment', 'StatefulSet', 'DaemonSet', 'Job'];

/** Clients cannot set the author. Writes of a status can change annotations too. */
export const composeAuthors: AdmissionPlugin = {
  name: 'ComposeAuthors',
  handles: ({ object, target }) =>
    kinds.includes(object?.kind ?? '') && ['', 'apps', 'batch'].includes(target.resolved.kind.group),
  mutate({ object, oldObject, target: { user } }) {
    const { metadata } = object!;
    const part = restoredPartOf(object);
    const isUnchanged = sameJson(part, restoredPartOf(oldObject));
    const author = isUnchanged
      ? oldObject?.metadata.annotations?.[authorAnnotation]
      : JSON.stringify({ name: user.name, groups: user.groups });

    if (part !== undefined && author) metadata.annotations = { ...metadata.annotations, [authorAnnotation]: author };
    else if (metadata.annotations?.[authorAnnotation] !== undefined) {
      const { [authorAnnotation]: _, ...others } = metadata.annotations;
      metadata.annotations = others;
    }
  },
};
