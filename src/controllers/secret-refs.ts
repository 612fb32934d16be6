/** Records on a volume or snapshot which Secret its driver needs. Pure. */

import type { KubeObject } from '../machinery/kinds/types.ts';

export interface SecretRef {
  name: string;
  namespace: string;
}

/** A Secret is recorded in two annotations, whose names are `keys`. */
export function secretAnnotations(keys: SecretRef, secret: SecretRef | undefined): Record<string, string> {
  return secret ? { [keys.name]: secret.name, [keys.namespace]: secret.namespace } : {};
}

/** Reads what `secretAnnotations` wrote. */
export function secretIn({ metadata: { annotations } }: KubeObject, keys: SecretRef): Partial<SecretRef> {
  return { name: annotations?.[keys.name], namespace: annotations?.[keys.namespace] };
}
