/** Admission: gives an Ingress without a class the default class, the newest if there are several. */

import type { Ingress, IngressClass } from '../../../machinery/kinds/kind-types.ts';
import { classAnnotation } from '../../../routing/class-name.ts';
import { isDefaultIngressClass } from '../../../routing/ingress/classes.ts';
import { newestFirst, storedList } from '../../objects/lookups.ts';
import { isAbout } from '../lookups.ts';
import type { AdmissionPlugin } from '../types.ts';

const group = 'networking.k8s.io';

/** Changes a new Ingress in place. Since Kubernetes 1.25 several defaults are allowed. */
export const defaultIngressClass: AdmissionPlugin = {
  name: 'DefaultIngressClass',
  handles: (request) => isAbout(request, group, 'ingresses', ['CREATE']),
  mutate({ object }, { store }) {
    const { metadata, spec } = object as Ingress;
    if (!spec || spec.ingressClassName != null || metadata.annotations?.[classAnnotation] !== undefined) return;
    const [newest] = storedList<IngressClass>(store, `${group}/ingressclasses`).filter(isDefaultIngressClass).sort(newestFirst);
    if (newest) spec.ingressClassName = newest.metadata.name;
  },
};
