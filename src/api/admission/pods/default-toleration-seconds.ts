/** Admission: adds default tolerations for not-ready and unreachable nodes, unless the pod has its own. */

import type { Pod } from '../../../machinery/kinds/types.ts';
import { addDefaultTolerations } from '../../../machinery/pods/tolerations.ts';
import { isAbout } from '../lookups.ts';
import type { AdmissionPlugin } from '../types.ts';

/** Changes the pod in place. */
export const defaultTolerationSeconds: AdmissionPlugin = {
  name: 'DefaultTolerationSeconds',
  handles: (request) => isAbout(request, '', 'pods', ['CREATE', 'UPDATE']),
  mutate({ object }) {
    addDefaultTolerations(object as Pod);
  },
};
