/** Reads a Gateway's client certificate validation. Pure. Source: Gateway API specification, "FrontendTLSConfig". */

import { asPem, type Pem } from '../checked.ts';
import { caCertificatesIn } from './ca-certificates.ts';
import type { ClientCheck, Gateway, Listener } from './types.ts';
import type { Verdict } from './view.ts';
import { type GatewayView, isPermitted, targetOf } from './view.ts';

/** The validation for a port; undefined if there is none. */
export function clientCheckAt({ spec }: Pick<Gateway, 'spec'>, port: number): ClientCheck | undefined {
  const { default: usual, perPort = [] } = spec.tls?.frontend ?? {};
  return (perPort.find((one) => one.port === port)?.tls ?? usual)?.validation;
}

/** Clients without a valid certificate are accepted too. */
export const isInsecure = (check: ClientCheck | undefined) => check?.mode === 'AllowInsecureFallback';

export function requiresClients(gateway: Gateway, { protocol, port }: Listener): boolean {
  const check = clientCheckAt(gateway, port);
  return protocol === 'HTTPS' && check !== undefined && !isInsecure(check);
}

/** The client CAs (PEM), or why some are unusable, in which case all clients are denied. */
export function clientCas(view: GatewayView, gateway: Gateway, check: ClientCheck): Pem | Verdict {
  const own = gateway.metadata.namespace ?? '';
  const found: string[] = [];
  for (const reference of check.caCertificateRefs) {
    const to = targetOf(reference, 'ConfigMap', own);
    const { group, kind, namespace, name } = to;
    if (group !== '' || kind !== 'ConfigMap') {
      return {
        reason: 'InvalidCACertificateKind',
        message: `CA certificates must be in ConfigMaps, not in ${kind} ${name}`,
      };
    }
    if (!isPermitted(view, { kind: 'Gateway', namespace: own }, to)) {
      return {
        reason: 'RefNotPermitted',
        message: `No ReferenceGrant in ${namespace} allows Gateways in ${own} to reference ConfigMap ${name}`,
      };
    }
    const caCertificates = caCertificatesIn(view.configMap(namespace, name));
    if (!caCertificates) {
      const message = `ConfigMap ${namespace}/${name} has no certificate in ca.crt`;
      return { reason: 'InvalidCACertificateRef', message };
    }
    found.push(caCertificates);
  }
  if (found.length === 0) return { reason: 'InvalidCACertificateRef', message: 'The validation has no caCertificateRefs' };
  return asPem(found.join(''));
}
