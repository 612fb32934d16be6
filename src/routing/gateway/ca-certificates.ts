/** Reads CA certificates from ConfigMaps. Pure. */

import { X509Certificate } from 'node:crypto';
import type { ConfigMap } from '../../machinery/kinds/types.ts';
import { asPem, type Pem } from '../checked.ts';

const certificate = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/** Undefined if there are none. */
export const caCertificatesIn = (configMap: ConfigMap | undefined): Pem | undefined =>
  certificatesIn(configMap?.data?.['ca.crt'] ?? '');

export function certificatesIn(text: string): Pem | undefined {
  const found = (text.match(certificate) ?? []).flatMap(readable);
  return found.length > 0 ? asPem(found.join('')) : undefined;
}

function readable(pem: string): string[] {
  try {
    return [new X509Certificate(pem).toString()];
  } catch {
    // Skip invalid certificates; it is reported if none is left.
    return [];
  }
}
