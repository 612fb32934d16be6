/** Decides when to order a certificate. Pure. */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { periodLeftMs } from '../../lib/time/stored-time.ts';
import type { KubeObject, Secret } from '../../machinery/kinds/types.ts';
import { directoryAnnotation, thumbprintAnnotation, usesDns, type WantedCertificate } from '../../routing/ingress/acme.ts';
import { grantsAnnotation, whyNotGranted } from '../../routing/ingress/acme-grants.ts';
import type { Issued, Order } from '../../routing/ingress/acme-orders.ts';
import type { AccountBinding } from './client.ts';
import { AcmeError } from './connection.ts';

/** Marks Secrets that the cluster manages, and lists the certificate's hosts. Other Secrets are unmanaged. */
export const hostsAnnotation = 'kontiki.io/acme-hosts';

export const directoryOf = ({ metadata }: KubeObject): string => metadata.annotations?.[directoryAnnotation] ?? '';

const dayMs = 86_400_000;

/** Time until a new certificate from `directory` is due: 0 if now, undefined if the Secret is unmanaged. */
export function dueInMs(
  secret: Secret | undefined,
  hosts: readonly string[],
  directory: string,
  nowMs: number,
): number | undefined {
  if (!secret) return 0;
  const held = secret.metadata.annotations?.[hostsAnnotation];
  if (held === undefined) return undefined;
  // A Secret that names no issuer is not ordered again for that.
  if ((secret.metadata.annotations?.[directoryAnnotation] ?? directory) !== directory) return 0;
  const text = Buffer.from(secret.data?.['tls.crt'] ?? '', 'base64').toString();
  if (held !== hosts.join(',')) return 0;
  return Math.max(0, renewalMs(text) - nowMs);
}

/** The time at which a third of the lifetime is left. CAs advise to renew then. */
export function renewalMs(chain: string): number {
  try {
    const { validFrom, validTo } = new X509Certificate(chain);
    const [fromMs, toMs] = [Date.parse(validFrom), Date.parse(validTo)];
    return toMs - (toMs - fromMs) / 3;
  } catch {
    // A missing or damaged certificate is due at once.
    return 0;
  }
}

/** CAs allow few failures per hour. */
export const pauseAfterMs = (failures: number) => Math.min(dayMs / 4, 60_000 * 4 ** (failures - 1));

export function backoffLeftMs({ count, lastMs, retryAfterMs = 0 }: NonNullable<Order['failure']>, nowMs: number): number {
  return periodLeftMs(lastMs, Math.max(pauseAfterMs(count), retryAfterMs), nowMs);
}

/** Whether the chain has only certificates (RFC 8555, 11.4), and begins with one for the key. */
export function isComplete({ chain, key }: Issued): boolean {
  if (!chain.trimEnd().endsWith('-----END CERTIFICATE-----') || /-----BEGIN (?!CERTIFICATE-----)/.test(chain)) return false;
  try {
    return new X509Certificate(chain).checkPrivateKey(createPrivateKey(key));
  } catch {
    // Not a certificate, which the caller reports.
    return false;
  }
}

export function refusalOf({ ownerClass, namespace, hosts }: WantedCertificate): string | undefined {
  if (!usesDns(ownerClass)) return undefined;
  return whyNotGranted(ownerClass.metadata.annotations?.[grantsAnnotation] ?? '', namespace, hosts);
}

/** Changes when a new attempt may have another result. Grants to others do not change it. */
export function requestOf(one: WantedCertificate | undefined): string | undefined {
  if (!one) return undefined;

  const isSetting = (key: string) => key.includes('/acme-') && key !== thumbprintAnnotation && key !== grantsAnnotation;
  const settings = Object.entries(one.ownerClass.metadata.annotations ?? {}).filter(([key]) => isSetting(key));
  return JSON.stringify([one.hosts, settings.sort(), refusalOf(one)]);
}

/** Per namespace and class. Further orders wait, so that no namespace fills the nodes with pods outside its quota. */
const jobsMax = 5;

/** Whether the order would disturb a running one. */
export function mustWait(one: WantedCertificate, running: readonly WantedCertificate[]): boolean {
  const alike = running.filter(({ ownerClass }) => usesDns(ownerClass) === usesDns(one.ownerClass));
  if (!usesDns(one.ownerClass)) {
    // Let's Encrypt gives an account one order for the same names, and that is signed for one key.
    const requested = ({ ownerClass, hosts }: WantedCertificate) => [directoryOf(ownerClass), ...hosts].join();
    return alike.some((other) => requested(other) === requested(one));
  }

  // Some providers replace a name's TXT record instead of adding one.
  const ofClass = alike.filter(({ ownerClass }) => ownerClass.metadata.uid === one.ownerClass.metadata.uid);
  const domainsOf = ({ hosts }: WantedCertificate) => hosts.map((host) => host.replace(/^\*\./, ''));
  const busy = new Set(ofClass.flatMap(domainsOf));
  if (domainsOf(one).some((domain) => busy.has(domain))) return true;

  return ofClass.filter(({ namespace }) => namespace === one.namespace).length >= jobsMax;
}

/** Reads the CA-issued binding. Throws an AcmeError if the Secret is incomplete. */
export function bindingIn(name: string, secret: Secret | undefined): AccountBinding {
  const text = (key: string) =>
    Buffer.from(secret?.data?.[key] ?? '', 'base64')
      .toString()
      .trim();
  const [keyId, hmacKey] = [text('key-id'), Buffer.from(text('hmac-key'), 'base64url')];
  if (keyId && hmacKey.length > 0) return { keyId, hmacKey };
  const why = secret ? 'lacks key-id or hmac-key' : 'does not exist';
  throw new AcmeError(`the external account binding's Secret kube-system/${name} ${why}`);
}
