/** Compares the certificates of a route with its hosts and the date, and checks their chains. Pure. */

import { X509Certificate } from 'node:crypto';
import { remedy } from '../../machinery/diagnosis/advice.ts';
import type { Ingress } from '../../machinery/kinds/kind-types.ts';
import type { Secret } from '../../machinery/kinds/types.ts';
import { listed } from '../../machinery/values/words.ts';
import { certificateBlock, certificateIn } from '../../routing/certificate.ts';
import type { FindSecret } from '../../routing/finders.ts';
import { textIn } from '../../routing/ingress/acme-orders.ts';
import type { RoutedCertificate } from '../../routing/model.ts';
import { type Cause, cause } from '../explanation.ts';

/** Missing and malformed certificates are routing problems. */
export function certificateCauses({ metadata, spec }: Ingress, findSecret: FindSecret, nowMs: number): Cause[] {
  const { tls = [], rules = [] } = spec ?? {};
  const routed = rules.flatMap(({ host }) => host ?? []);

  return tls.flatMap(({ secretName = '', hosts = [] }) => {
    const secret = findSecret(metadata.namespace ?? '', secretName);
    const found = certificateIn(secret);
    if (!('pem' in found)) return [];

    const certificate = new X509Certificate(found.pem);
    const name = `the certificate in the Secret ${secretName}`;
    // Some rules may be meant for plain HTTP, but not all.
    const isUseless = tls.length === 1 && routed.length > 0 && !routed.some((host) => covers(certificate, host));
    return [
      dateCause(certificate, name, nowMs),
      hostCause(certificate, name, isUseless ? routed : hosts),
      chainCause(secret, name),
    ].filter((one) => one !== undefined);
  });
}

export function routedCertificateCauses(
  { pem, hosts }: RoutedCertificate,
  secretName: string,
  secret: Secret | undefined,
  nowMs: number,
): Cause[] {
  const certificate = new X509Certificate(pem);
  const name = `the certificate in the Secret ${secretName}`;
  const named = hosts.filter((host) => host !== '*');
  // Another route may have the certificate for some of the hosts.
  const uncovered = named.some((host) => covers(certificate, host)) ? [] : named;
  return [dateCause(certificate, name, nowMs), hostCause(certificate, name, uncovered), chainCause(secret, name)].filter(
    (one) => one !== undefined,
  );
}

/** Whether the Secret has a certificate that has not expired. */
export function isUsable(secret: Secret | undefined, nowMs: number): boolean {
  const found = certificateIn(secret);
  return 'pem' in found && Date.parse(new X509Certificate(found.pem).validTo) >= nowMs;
}

/** The OID of Certificate Transparency's timestamps (RFC 6962), in DER. Only public CAs add them, and their roots sign no servers. */
const transparencyOid = Buffer.from('060a2b06010401d679020402', 'hex');

function certificatesIn(secret: Secret | undefined, key: string): X509Certificate[] {
  return (textIn(secret, key).match(certificateBlock) ?? []).flatMap((pem) => {
    try {
      return new X509Certificate(pem);
    } catch {
      // A damaged tls.crt is a routing problem, and ca.crt is not served.
      return [];
    }
  });
}

const isSelfSigned = (certificate: X509Certificate): boolean => certificate.subject === certificate.issuer;

/** The issuer of the server's certificate, unless it is served too or known to be a root. `isIntermediate` is false if unknown. */
function unservedIssuer(secret: Secret | undefined): { name: string; isIntermediate: boolean } | undefined {
  const [leaf, ...chain] = certificatesIn(secret, 'tls.crt');
  if (!leaf || isSelfSigned(leaf) || chain.some(({ subject }) => subject === leaf.issuer)) return undefined;

  const issuer = certificatesIn(secret, 'ca.crt').find(({ subject }) => subject === leaf.issuer);
  if (issuer && isSelfSigned(issuer)) return undefined;
  return { name: leaf.issuer.replaceAll('\n', ', '), isIntermediate: issuer !== undefined || leaf.raw.includes(transparencyOid) };
}

function chainCause(secret: Secret | undefined, name: string): Cause | undefined {
  const issuer = unservedIssuer(secret);
  if (!issuer?.isIntermediate) return undefined;

  const why = `${name} lacks its intermediate certificate (${issuer.name}), so clients such as curl cannot verify it`;
  return cause('certificate-chain', why, 'append the intermediate certificate to tls.crt, as in fullchain.pem');
}

/** A private root CA may sign servers itself, and then nothing is missing. */
export function chainNotes({ metadata, spec }: Ingress, findSecret: FindSecret): string[] {
  return (spec?.tls ?? []).flatMap(({ secretName = '' }) => {
    const issuer = unservedIssuer(findSecret(metadata.namespace ?? '', secretName));
    if (!issuer || issuer.isIntermediate) return [];
    return `the Secret ${secretName} has no intermediate certificate: append that of ${issuer.name} to tls.crt, unless it is a root CA`;
  });
}

/** The hosts that request TLS without a Secret, and so rely on another route's certificate. */
export const borrowingHosts = ({ spec }: Ingress): string[] =>
  (spec?.tls ?? []).flatMap(({ secretName, hosts = [] }) => (secretName ? [] : hosts));

/** Only notes: a Gateway, a default certificate or an Ingress that the user may not read can cover them too. */
export function uncoveredNotes(hosts: readonly string[], visible: readonly Ingress[]): string[] {
  const listedHosts = visible.flatMap(({ spec }) => spec?.tls ?? []).flatMap((tls) => (tls.secretName && tls.hosts) || []);
  const certified = new Set(listedHosts);
  return hosts.flatMap((host) => {
    const wildcard = host.replace(/^[^.]*/, '*');
    if (certified.has(host) || certified.has(wildcard)) return [];
    return `${host} has no Secret of its own: HTTPS clients fail unless another route has a certificate for it or ${wildcard}`;
  });
}

function dateCause({ validFrom, validTo }: X509Certificate, name: string, nowMs: number): Cause | undefined {
  if (Date.parse(validTo) < nowMs)
    return cause('certificate-dates', `${name} expired on ${validTo}`, remedy('provide-certificate', `renew ${name}`));
  if (Date.parse(validFrom) <= nowMs) return undefined;
  return cause(
    'certificate-dates',
    `${name} is not valid before ${validFrom}`,
    'use a certificate that is valid now, or correct the clock',
  );
}

function hostCause(certificate: X509Certificate, name: string, hosts: readonly string[]): Cause | undefined {
  const uncovered = hosts.filter((host) => !covers(certificate, host));
  if (uncovered.length === 0) return undefined;

  const why = `${name} is for ${certificate.subjectAltName ?? certificate.subject}, not for ${listed(uncovered)}`;
  return cause('certificate-host', why, remedy('provide-certificate', `use a certificate for ${listed(uncovered)}`));
}

/** Only a wildcard certificate covers an arbitrary label. */
const covers = (certificate: X509Certificate, host: string): boolean =>
  certificate.checkHost(host.replace('*', 'any-label')) !== undefined;
