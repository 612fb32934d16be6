/** The AppArmor profiles that a pod names. Pure. */
import type { Container, Pod } from '../kinds/types.ts';

/** Followed by a container's name. Manifests from before Kubernetes 1.30 have no field for the profile. */
export const appArmorPrefix = 'container.apparmor.security.beta.kubernetes.io/';

/** The name of the container's profile of the type Localhost. */
export function localProfileOf({ metadata, spec }: Pod, { name, securityContext }: Container): string | undefined {
  const field = securityContext?.appArmorProfile ?? spec?.securityContext?.appArmorProfile;
  if (field) return field.type === 'Localhost' ? field.localhostProfile : undefined;
  return /^localhost\/(.*)/s.exec(metadata.annotations?.[appArmorPrefix + name] ?? '')?.[1];
}

/** Pod Security admits every Localhost profile, but these names leave a container unconfined. The kernel reads up to a NUL. */
export const confinesNothing = (profile: string | undefined): boolean =>
  profile !== undefined && /^(:[^:]*:(\/\/)?)?(unconfined)?\s*(\0|$)/.test(profile.trimStart());
