/** Reads BackendTLSPolicies: which backends use TLS, and which certificates are trusted. Pure. */
import { asId, asPem, isName } from '../checked.ts';
import type { Trust } from '../model.ts';
import { caCertificatesIn } from './ca-certificates.ts';
import type { BackendTlsPolicy } from './types.ts';
import type { Verdict } from './view.ts';
import { type GatewayView, oldestFirst } from './view.ts';

export interface PolicyUse {
  policy: BackendTlsPolicy;
  /** Absent if the policy cannot be honored; the Service is then unreachable. */
  trust?: Trust;
  /** Why it cannot be honored. */
  refused?: Verdict;
  unresolved?: Verdict;
}

/** Oldest first. The oldest policy for a Service port wins. */
export function policiesOf(view: GatewayView): PolicyUse[] {
  const taken = new Set<string>();
  return [...view.policies].sort(oldestFirst).map((policy) => {
    const targets = policy.spec.targetRefs.map(({ kind, name, sectionName = '' }) =>
      [policy.metadata.namespace, kind, name, sectionName].join('/'),
    );
    const isLate = targets.some((target) => taken.has(target));
    for (const target of targets) taken.add(target);
    if (isLate) return { policy, refused: { reason: 'Conflicted', message: 'An older policy has the same target' } };
    return { policy, ...trustIn(view, policy) };
  });
}

function trustIn(view: GatewayView, { metadata, spec: { validation } }: BackendTlsPolicy): Omit<PolicyUse, 'policy'> {
  const refused = (message: string) => ({ refused: { reason: 'Invalid', message } });
  const { hostname, caCertificateRefs = [], wellKnownCACertificates, subjectAltNames = [] } = validation;
  if (subjectAltNames.length > 0) return refused('subjectAltNames are not supported');
  if (!isName(hostname)) return refused('validation.hostname is not a valid host');

  const host = asId(hostname);
  if (wellKnownCACertificates) {
    return wellKnownCACertificates === 'System'
      ? { trust: { host } }
      : refused(`Unknown wellKnownCACertificates value ${wellKnownCACertificates}`);
  }
  const none = { reason: 'NoValidCACertificate', message: 'The policy references no valid CA certificate' };
  const wrongKind = caCertificateRefs.find(({ group, kind }) => group !== '' || kind !== 'ConfigMap');
  if (wrongKind) {
    return { refused: none, unresolved: { reason: 'InvalidKind', message: 'CA certificates must be in ConfigMaps' } };
  }
  const found = caCertificateRefs.map(({ name }) => caCertificatesIn(view.configMap(metadata.namespace ?? '', name)));
  if (found.length > 0 && found.every((one) => one)) return { trust: { host, caCertificates: asPem(found.join('')) } };
  const message = 'A ConfigMap that the policy references has no certificate in ca.crt';
  return { refused: none, unresolved: { reason: 'InvalidCACertificateRef', message } };
}

/** Undefined when the service has no policy. */
export function trustFor(
  policies: readonly PolicyUse[],
  namespace: string,
  service: string,
  portName: string | undefined,
): Trust | Verdict | undefined {
  const targeting = policies.filter(
    ({ policy, refused }) => policy.metadata.namespace === namespace && refused?.reason !== 'Conflicted',
  );
  const at = (section: string | undefined) =>
    targeting.find(({ policy }) =>
      policy.spec.targetRefs.some((one) => one.kind === 'Service' && one.name === service && one.sectionName === section),
    );
  const use = (portName && at(portName)) || at(undefined);
  if (!use || use.trust) return use?.trust;
  const message = `The BackendTLSPolicy for Service ${namespace}/${service} cannot be applied`;
  return { reason: 'BackendNotFound', message };
}
