/**
 * Detects what a pod requests but this node cannot provide. Such a pod is rejected, since it might rely on being confined or on
 * having a device. What kubelets ignore is also ignored here: SELinux labels where SELinux is off, Windows fields, ports on an IP
 * family that pods do not have.
 */

import { kernelSecurity } from '../../../host/kernel-security.ts';
import type { PodSpec } from '../../../machinery/kinds/types.ts';
import { hasExecutables } from '../../runtime/executable.ts';
import type { Refusal } from './refusal.ts';

/** Host capabilities, which tests can replace. */
export interface Abilities {
  apparmor: boolean;
  /** The pause binary for shared PID namespaces exists. */
  pause: boolean;
}

const nodeAbilities: Abilities = { ...kernelSecurity, pause: hasExecutables(process.arch) };

/** The rejection, which is final. Undefined when everything is supported. */
export function unsupported(spec: PodSpec, abilities: Pick<Abilities, 'pause'> = nodeAbilities): Refusal | undefined {
  if (spec.shareProcessNamespace && !abilities.pause)
    return { reason: 'UnsupportedOption', message: 'spec.shareProcessNamespace is not supported on this architecture' };
  if (spec.os?.name === 'windows') {
    return { reason: 'PodOSNotSupported', message: "Failed to admit pod as the OS field doesn't match node OS" };
  }
  return undefined;
}

/** Why the pod must wait, for example for its AppArmor profile. Undefined: it need not. */
export function blocked(spec: PodSpec, { apparmor }: Pick<Abilities, 'apparmor'> = nodeAbilities): Refusal | undefined {
  if (apparmor) return undefined;
  const all = [spec, ...spec.containers, ...(spec.initContainers ?? []), ...(spec.ephemeralContainers ?? [])];
  const types = all.map(({ securityContext }) => securityContext?.appArmorProfile?.type ?? 'Unconfined');
  if (types.every((type) => type === 'Unconfined')) return undefined;
  return { reason: 'AppArmor', message: 'Cannot enforce AppArmor: AppArmor is not enabled on the host' };
}
