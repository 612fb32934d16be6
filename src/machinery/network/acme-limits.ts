/** The bound on a namespace's certificate orders. All namespaces share an account, which the CA limits. Pure. */
import type { KubeObject } from '../kinds/types.ts';

/** Class annotation that replaces `ordersMaxDefault`. */
export const ordersMaxAnnotation = 'kontiki.io/acme-orders-per-namespace';

/** Let's Encrypt allows an account 300 orders in this time. */
export const orderWindowMs = 3 * 3_600_000;
/** Further orders in the window wait. */
export const ordersMaxDefault = 30;

/** Undefined if the annotation is not a number. */
export function ordersMaxOf({ metadata }: KubeObject): number | undefined {
  const text = metadata.annotations?.[ordersMaxAnnotation];
  if (text === undefined) return ordersMaxDefault;
  return /^\d{1,4}$/.test(text) ? Number(text) : undefined;
}
