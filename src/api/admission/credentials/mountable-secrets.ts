/** Enforces the annotation by which a service account limits its pods to the secrets it lists. Pure. */
import type { Container, PodSpec, ServiceAccount } from '../../../machinery/kinds/types.ts';

const annotation = 'kubernetes.io/enforce-mountable-secrets';

/** Why a pod with these parts may not use the account; undefined when it may. */
export function unlistedSecret(
  { metadata, secrets, imagePullSecrets }: ServiceAccount,
  spec: Partial<PodSpec>,
): string | undefined {
  if (metadata.annotations?.[annotation] !== 'true') return undefined;
  const account = metadata.name;
  const listed = new Set((secrets ?? []).map(({ name }) => name));
  const used = [
    ...(spec.volumes ?? []).flatMap(({ secret }) => (secret ? [{ where: 'volume with', name: secret.secretName ?? '' }] : [])),
    ...(spec.initContainers ?? []).flatMap((container) => secretsOf(container, 'init container')),
    ...(spec.containers ?? []).flatMap((container) => secretsOf(container, 'container')),
    ...((spec.ephemeralContainers ?? []) as Container[]).flatMap((container) => secretsOf(container, 'ephemeral container')),
  ];
  const odd = used.find(({ name }) => !listed.has(name));
  if (odd) {
    return `${odd.where} secret.secretName="${odd.name}" is not allowed because service account ${account} does not reference that secret`;
  }
  const pulls = new Set((imagePullSecrets ?? []).map(({ name }) => name));
  const at = (spec.imagePullSecrets ?? []).findIndex(({ name }) => !pulls.has(name));
  if (at < 0) return undefined;
  const name = spec.imagePullSecrets?.[at]?.name;
  return `imagePullSecrets[${at}].name="${name}" is not allowed because service account ${account} does not reference that imagePullSecret`;
}

function secretsOf({ name: container, env, envFrom }: Container, kind: string): { where: string; name: string }[] {
  const what = `${kind} ${container} with`;
  return [
    ...(env ?? []).flatMap(({ name, valueFrom }) => {
      const { secretKeyRef } = valueFrom ?? {};
      return secretKeyRef ? [{ where: `${what} envVar ${name} referencing`, name: secretKeyRef.name ?? '' }] : [];
    }),
    ...(envFrom ?? []).flatMap(({ secretRef }) =>
      secretRef ? [{ where: `${what} envFrom referencing`, name: secretRef.name ?? '' }] : [],
    ),
  ];
}
