/** Reads the certificates that Gateways present to clients and backends. Pure. */

import { certificateIn, certificateName } from '../certificate.ts';
import type { Id, Pem } from '../checked.ts';
import type { Gateway, ObjectReference } from './types.ts';
import type { Verdict } from './view.ts';
import { type GatewayView, isPermitted, targetOf } from './view.ts';

/** `pem`: private key and chain. */
interface Certificate {
  name: Id;
  pem: Pem;
}

/** The certificate in a Secret that an object refers to, or why there is none. */
export function certificateFor(
  view: GatewayView,
  from: { kind: string; namespace: string },
  reference: ObjectReference,
): Certificate | Verdict {
  const to = targetOf(reference, 'Secret', from.namespace);
  const { group, kind, name, namespace } = to;
  const named = `${kind} ${namespace}/${name}`;
  const invalid = (why: string) => ({
    reason: 'InvalidCertificateRef',
    message: `${named} has no usable certificate: ${why}`,
  });
  if (group !== '' || kind !== 'Secret') return invalid('certificates must be in Secrets');
  if (!isPermitted(view, from, to)) {
    const message = `No ReferenceGrant in ${namespace} allows ${from.kind}s in ${from.namespace} to reference ${named}`;
    return { reason: 'RefNotPermitted', message };
  }
  const found = certificateIn(view.secret(namespace, name));
  return 'why' in found ? invalid(found.why) : { name: certificateName(namespace, name), pem: found.pem };
}

/** The client certificate that a Gateway presents to BackendTLSPolicy backends, or why it has none; undefined if none is configured. */
export function identityOf(view: GatewayView, { metadata, spec }: Gateway): Certificate | Verdict | undefined {
  const reference = spec.tls?.backend?.clientCertificateRef;
  if (!reference) return undefined;
  const found = certificateFor(view, { kind: 'Gateway', namespace: metadata.namespace ?? '' }, reference);
  const isInvalid = 'reason' in found && found.reason === 'InvalidCertificateRef';
  return isInvalid ? { ...found, reason: 'InvalidClientCertificateRef' } : found;
}
