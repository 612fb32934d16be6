/** An unfinished ACME order is a Secret in kube-system, so that the next leader continues it and detectors see it. Pure. */
import { createHash } from 'node:crypto';
import type { Secret } from '../../machinery/kinds/types.ts';

export const acmeNamespace = 'kube-system';
export const orderLabel = 'kontiki.io/acme-order';

export interface Order {
  /** NAMESPACE/NAME of the certificate's Secret. */
  target: string;
  hosts: string[];
  directory: string;
  /** A digest of what the last attempt depended on. A change ends the back-off. */
  inputs: string;
  /** The certificate that it renews, by its ID at the CA. */
  replaces?: string | undefined;
  /** The running attempt by DNS-01. lego never gets its key. */
  job?: (Attempt & { name: string }) | undefined;
  /** The running attempt by HTTP-01. */
  http?: HttpAttempt | undefined;
  /** Kept until it is stored in the target. */
  issued?: Issued | undefined;
  /** `count` is that of the failed attempts, and at least 1. `retryAfterMs` is the CA's. */
  failure?: { count: number; firstMs: number; lastMs: number; reason: string; retryAfterMs?: number } | undefined;
}

export interface Attempt {
  startedMs: number;
  /** The certificate's private key. */
  key: string;
  /** DER in base64. */
  csr: string;
}

export interface HttpAttempt extends Attempt {
  /** The order at the CA. It is stored before the CSR is sent, so that no signed certificate is lost. */
  url?: string;
  /** The CA has been told to validate all hosts. */
  hasResponded?: boolean;
  /** The CA is not queried again during this time. */
  pause?: { fromMs: number; forMs: number };
}

/** In PEM. */
export interface Issued {
  chain: string;
  key: string;
}

export const shortDigest = (text: string, length = 12): string =>
  createHash('sha256').update(text).digest('hex').slice(0, length);

/** Long enough that no user can find a name which shares another namespace's order. */
export const orderName = (target: string): string => `acme-order-${shortDigest(target, 32)}`;

export const textIn = (secret: Secret | undefined, key: string): string =>
  Buffer.from(secret?.data?.[key] ?? '', 'base64').toString();

export function orderIn(secret: Secret | undefined): Order | undefined {
  if (!secret) return undefined;
  try {
    return JSON.parse(textIn(secret, 'order')) as Order;
  } catch {
    // A damaged order starts over. The parser's message could quote the private key.
    return undefined;
  }
}

/** What those who may read the certificate's Secret may know of its order. */
export interface OrderStatus extends Pick<Order, 'failure'> {
  /** The host and port. The path of a directory URL may identify a customer. */
  ca: string;
  /** When the CA is queried again, if the failure has not ended the attempt. */
  resumesMs?: number | undefined;
}

export function orderStatusIn(secret: Secret | undefined): OrderStatus | undefined {
  const order = orderIn(secret);
  const pause = order?.http?.pause;
  const resumesMs = pause && pause.fromMs + pause.forMs;
  return order && { ca: URL.parse(order.directory ?? '')?.host ?? 'the CA', failure: order.failure, resumesMs };
}
