/** Admission: copies the node's zone and region labels to the pod, for the downward API. */
import type { KubeObject, Node, ObjectReference, Pod } from '../../../machinery/kinds/types.ts';
import { storedObject } from '../../objects/lookups.ts';
import { isAbout, isNewPod } from '../lookups.ts';
import type { AdmissionPlugin, AdmissionRequest } from '../types.ts';

const copied = ['topology.kubernetes.io/region', 'topology.kubernetes.io/zone'];

/** Mutates a Binding, whose labels are copied to the pod, or a new pod that already has a node. */
export const podTopologyLabels: AdmissionPlugin = {
  name: 'PodTopologyLabels',
  handles: (request) => isNewPod(request) || isBinding(request),
  mutate(request, { store }) {
    const object = request.object as KubeObject;
    const name = isBinding(request) ? (object as { target?: ObjectReference }).target?.name : (object as Pod).spec?.nodeName;
    const { labels = {} } = (name && storedObject<Node>(store, 'core/nodes', name)?.metadata) || {};
    const found = copied.flatMap((key) => (labels[key] === undefined ? [] : [[key, labels[key]]]));
    if (found.length > 0) object.metadata.labels = { ...object.metadata.labels, ...Object.fromEntries(found) };
  },
};

const isBinding = (request: AdmissionRequest): boolean => isAbout(request, '', 'pods', ['CREATE'], 'binding');
