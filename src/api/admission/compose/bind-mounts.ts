/** Admission: restricts a new pod of a Compose service to the node that has the data of its bind mounts. */

import type { ConfigMap, Pod } from '../../../machinery/kinds/types.ts';
import { bindRecordName, dataNodesOf, dataPathsOf } from '../../../machinery/pods/bind-mounts.ts';
import { storedObject } from '../../objects/lookups.ts';
import { isNewPod } from '../lookups.ts';
import type { AdmissionPlugin } from '../types.ts';

export const bindMountAffinity: AdmissionPlugin = {
  name: 'BindMountAffinity',
  handles: isNewPod,
  mutate({ object, target }, { store }) {
    const pod = object as Pod;
    const { spec } = pod;
    if (!spec || spec.nodeName || dataPathsOf(pod).length === 0) return;
    // The user has chosen the nodes.
    if (spec.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution) return;

    const record = storedObject<ConfigMap>(store, `core/configmaps/${target.namespace}`, bindRecordName(pod));
    const nodes = record ? dataNodesOf(pod, record) : [];
    if (nodes.length === 0) return;

    const nodeSelectorTerms = nodes.map((name) => ({ matchFields: [{ key: 'metadata.name', operator: 'In', values: [name] }] }));
    const nodeAffinity = {
      ...spec.affinity?.nodeAffinity,
      requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms },
    };
    spec.affinity = { ...spec.affinity, nodeAffinity };
  },
};
