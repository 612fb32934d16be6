/** Admission: warns about other controllers' annotations and fields that Kontiki reads but that have no effect. */
import type { Ingress, IngressClass } from '../../../machinery/kinds/kind-types.ts';
import type { Deployment, KubeObject } from '../../../machinery/kinds/types.ts';
import { ignoredPodOptions } from '../../../machinery/pods/ignored-options.ts';
import { isReloader } from '../../../machinery/pods/reloader.ts';
import { ignoredRoutingOptions, routingGroups } from '../../../routing/ingress/ignored-options.ts';
import { storedList, storedObject } from '../../objects/lookups.ts';
import { warn } from '../lookups.ts';
import type { AdmissionPlugin } from '../types.ts';

const withPods = new Set(['/Pod', 'apps/Deployment', 'apps/StatefulSet', 'apps/DaemonSet', 'batch/Job', 'batch/CronJob']);

export const dialectWarnings: AdmissionPlugin = {
  name: 'DialectWarnings',
  handles({ operation, target: { resolved, subresource } }) {
    const { group, kind } = resolved.kind;
    const isRead = withPods.has(`${group}/${kind}`) || routingGroups.includes(group) || (group === '' && kind === 'Service');
    return isRead && !subresource && (operation === 'CREATE' || operation === 'UPDATE');
  },
  validate(request, { store }) {
    const { group, kind } = request.target.resolved.kind;
    const object = request.object as KubeObject;
    const { namespace } = object.metadata;
    const warnings = withPods.has(`${group}/${kind}`)
      ? ignoredPodOptions(kind, object, () => storedList<Deployment>(store, 'apps/deployments').some(isReloader))
      : ignoredRoutingOptions(kind, object, {
          classes: () => storedList<IngressClass>(store, 'networking.k8s.io/ingressclasses'),
          ingresses: () => storedList<Ingress>(store, 'networking.k8s.io/ingresses', namespace),
          service: (name) => storedObject(store, 'core/services', `${namespace}/${name}`),
        });
    for (const text of warnings) warn(request, text);
  },
};
