/** The SELinux labels of containers. Kontiki has no policy and labels no files, so it applies only what a pod requests. */
import type { Container, Pod } from '../../machinery/kinds/types.ts';

/** The policy lets it use only files that a runtime has labeled for it. */
const confinedType = 'container_t';
/** It requests no confinement, as a container without a label has. Debian's policy lets it start only labeled files. */
const unconfinedType = 'spc_t';

/** Undefined if it requests none. A privileged container gets none, as with containerd. */
export function selinuxLabelOf({ spec }: Pod, { securityContext: own }: Pick<Container, 'securityContext'>): string | undefined {
  const { user, role, type, level } = own?.seLinuxOptions ?? spec?.securityContext?.seLinuxOptions ?? {};
  if (own?.privileged || type === unconfinedType || !(user || role || type || level)) return undefined;

  return [user || 'system_u', role || 'system_r', type || confinedType, level || 's0'].join(':');
}

/** Why the pod cannot run where SELinux is enforcing. */
export function selinuxRefusal(pod: Pod): string | undefined {
  const containers = [...(pod.spec?.initContainers ?? []), ...(pod.spec?.containers ?? [])];
  const confined = containers.find((container) => selinuxLabelOf(pod, container)?.split(':')[2] === confinedType);
  if (!confined) return undefined;

  const cause = `seLinuxOptions give container ${confined.name} the type ${confinedType}, and this node does not label files for it`;
  return `${cause}; remove seLinuxOptions`;
}
