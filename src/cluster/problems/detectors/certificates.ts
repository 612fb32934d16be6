/** Certificates of routes and of users that have expired, or will soon, and ACME orders that fail. */
import { X509Certificate } from 'node:crypto';
import { expiresSoon } from '../../../api/access/certificates/expiry.ts';
import { type KnownCertificate, lifeMs } from '../../../api/access/certificates/records.ts';
import { storedObject } from '../../../api/objects/lookups.ts';
import { type Problem, problemObject } from '../../../machinery/diagnosis/problems.ts';
import type { Secret } from '../../../machinery/kinds/types.ts';
import * as r from '../../../machinery/resources/resources.ts';
import { certificateUsers } from '../../../routing/hosts/certificate-secrets.ts';
import { acmeNamespace, type OrderStatus, orderName, orderStatusIn } from '../../../routing/ingress/acme-orders.ts';
import type { StoreReader } from '../../../store/types.ts';
import type { Detector } from '../detector.ts';
import type { Facts } from '../facts.ts';

export const certificateDetector: Detector = {
  name: 'certificates',
  area: 'certificates',
  resources: [r.secrets],
  async detect(facts) {
    // A user who has just replaced a certificate expects to see that.
    const served = await (facts.isRequest ? servedCertificates(facts) : facts.slow(servedCertificates));
    const failed = await (facts.isRequest ? failedOrders(facts) : facts.slow(failedOrders));
    return [...oldCertificates(served, facts.nowMs), ...failed];
  },
};

export const accessDetector: Detector = {
  name: 'user certificates',
  area: 'access',
  resources: [],
  detect: ({ node, nowMs }) => expiringAccess(node.api.certificates.live(), nowMs),
};

const day = 24 * 3_600_000;

/** `secret` is NAMESPACE/NAME. */
export const overdueId = (secret: string): string => `certificates/${secret}`;
export const notIssuedId = (secret: string): string => `certificates/order/${secret}`;
/** By then an order has been tried three times. */
export const notIssuedMs = 15 * 60_000;

export interface ServedCertificate {
  /** NAMESPACE/NAME of its Secret. */
  secret: string;
  fromMs: number;
  toMs: number;
}

/** Automatic renewal happens long before only a tenth of the lifetime is left. */
const leftShare = 0.1;

export function oldCertificates(certificates: readonly ServedCertificate[], nowMs: number): Problem[] {
  return certificates.flatMap(({ secret, fromMs, toMs }) => {
    const leftMs = toMs - nowMs;
    if (leftMs > Math.min(7 * day, (toMs - fromMs) * leftShare)) return [];
    const [namespace = '', name = ''] = secret.split('/');
    const state = leftMs <= 0 ? 'has expired' : `expires on ${new Date(toMs).toISOString().slice(0, 16).replace('T', ' ')} UTC`;
    return {
      id: overdueId(secret),
      name: 'CertificateOverdue',
      severity: leftMs <= 0 ? 'critical' : 'warning',
      about: `certificate ${secret}`,
      object: problemObject(r.secrets, secret),
      sinceMs: leftMs <= 0 ? toMs : undefined,
      cause: `the TLS certificate in Secret ${secret} ${state} and has not been renewed`,
      fix: `find the cause: kubectl describe secret,ingress -n ${namespace}; or replace the certificate in ${name}`,
      afterMs: 0,
      isPartial: leftMs > 0,
    };
  });
}

/** A certificate that was unused for this long is not needed. */
const unusedMs = 7 * day;

/** `live`: the valid certificates of users and clients. Nodes renew their own. */
export function expiringAccess(live: readonly KnownCertificate[], nowMs: number): Problem[] {
  return live
    .filter(({ purpose, usedMs = 0 }) => purpose !== 'machine' && nowMs - usedMs < unusedMs)
    .filter((one) => expiresSoon(lifeMs(one), one.untilMs, nowMs))
    .map(({ id, name, untilMs }) => ({
      id: `access/${id.slice(0, 10)}`,
      name: 'AccessEnds',
      severity: 'warning',
      about: `access of ${name}`,
      cause: `the client certificate of ${name} is in use and expires on ${new Date(untilMs).toISOString().slice(0, 10)}`,
      fix: `issue a new kubeconfig: kontiki access renew ${name}`,
      afterMs: 0,
    }));
}

async function secretsOfRoutes(facts: Facts): Promise<string[]> {
  const named = await Promise.all(certificateUsers.map(({ resource, secretsOf }) => facts.derive(resource, secretsOf)));
  return [...new Set(named.flat())];
}

/** `store` must decrypt. */
export const storedOrder = (store: StoreReader, secret: string): OrderStatus | undefined =>
  orderStatusIn(storedObject<Secret>(store, 'core/secrets', `${acmeNamespace}/${orderName(secret)}`));

async function failedOrders(facts: Facts): Promise<Problem[]> {
  return (await facts.once(secretsOfRoutes)).flatMap((secret) => {
    const order = storedOrder(facts.node.store, secret);
    const failure = order?.failure;
    // Orders are retried each day, unless ACME was turned off.
    if (!failure || facts.nowMs - failure.lastMs > 2 * day) return [];

    return {
      id: notIssuedId(secret),
      name: 'CertificateNotIssued',
      severity: 'warning',
      about: `certificate ${secret}`,
      object: problemObject(r.secrets, secret),
      sinceMs: failure.firstMs,
      cause: `the TLS certificate for Secret ${secret} could not be issued or renewed`,
      evidence: [`${order.ca}: ${failure.reason}`],
      fix: 'correct the error that kontiki why cluster shows; the order is retried',
      afterMs: notIssuedMs,
      isPartial: true,
    };
  });
}

/** Reads only the Secrets that routes name, one at a time. */
async function servedCertificates(facts: Facts): Promise<ServedCertificate[]> {
  return (await facts.once(secretsOfRoutes)).flatMap((secret) => {
    const dates = datesOf(facts.get(r.secrets, secret)?.data?.['tls.crt']);
    return dates ? { secret, ...dates } : [];
  });
}

function datesOf(encoded: string | undefined): { fromMs: number; toMs: number } | undefined {
  try {
    const { validFrom, validTo } = new X509Certificate(Buffer.from(encoded ?? '', 'base64'));
    return { fromMs: Date.parse(validFrom), toMs: Date.parse(validTo) };
  } catch {
    // A missing or malformed certificate is a problem of its route.
    return undefined;
  }
}
