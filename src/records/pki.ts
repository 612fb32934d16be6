/** The cluster's CA, and the certificates that it issues (ECDSA P-256). */
import { createHash, createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import type { Host } from '../host/host.ts';
import { NodeError } from '../lib/node-error.ts';
import { randomBytes } from '../lib/random.ts';
import type { StoreReader } from '../store/types.ts';
import { extensions, signedCertificate, subjectName, subjectOf } from './certificate-form.ts';
import { type CaRecord, caRecord } from './cluster-records.ts';
import { hashOfCa } from './join-token.ts';

const dayMs = 86_400_000;
const caDays = 3650;
export const adminDays = 365;
/** Certificates are backdated, because other hosts' clocks may be behind, often by a time zone offset. */
const backdateMs = dayMs;
/** The backdating for CSR certificates, which may be short-lived. Kubernetes' signer uses this value too. */
const signedBackdateMs = 300_000;

export type PkiHost = Pick<Host, 'clock' | 'random' | 'keys'>;

export interface IssuedCertificate {
  /** PEM. */
  cert: string;
  key: string;
}

/** Throws NodeError 'NotAMember' when the record is missing. */
export function caOf(store: StoreReader): CaRecord {
  const record = caRecord.get(store);
  if (!record) throw new NodeError('NotAMember', 'this node has not joined the cluster yet');
  return record;
}

export async function createCa(host: PkiHost, commonName: string): Promise<CaRecord> {
  const { publicKey, privateKey } = host.keys.ecdsa();
  const cert = caCertificate(subjectName([['CN', commonName]]), publicKey, privateKey, host);
  return { cert, key: keyToPem(privateKey) };
}

/**
 * Renews the CA certificate. Name and key stay, so all issued certificates stay valid, and a client that trusts the old CA
 * certificate accepts new ones until that expires.
 */
export async function renewCa(ca: CaRecord, host: PkiHost): Promise<CaRecord> {
  const former = new X509Certificate(ca.cert);
  const cert = caCertificate(subjectOf(former), publicKeyOf(former), createPrivateKey(ca.key), host);
  return { ...ca, cert, tokenHash: hashOfCa(ca) };
}

/**
 * Creates a CA with a new key and name. The current one cross-signs it, for clients that trust only the current one, and its
 * private key is discarded. `lostMs`: see FormerCa.
 */
export async function replaceCa(present: CaRecord, host: PkiHost, lostMs?: number): Promise<CaRecord> {
  const next = await createCa(host, `kontiki-ca-${randomBytes(host.random, 4).toString('hex')}`);
  const bridge = bridgeTo(next, present, host);
  const replaced = { cert: present.cert, bridge, replacedMs: host.clock.wallMs(), ...(lostMs === undefined ? {} : { lostMs }) };
  // An attacker with the current key may have the former ones too, from the same disk.
  const earlier = (present.former ?? []).map((each) =>
    lostMs === undefined ? each : { ...each, lostMs: Math.min(lostMs, each.lostMs ?? lostMs) },
  );
  return { ...next, former: [replaced, ...earlier] };
}

/** The certificate of `next`, cross-signed by `present`. */
function bridgeTo(next: CaRecord, present: CaRecord, host: PkiHost): string {
  const [subject, issuer] = [new X509Certificate(next.cert), new X509Certificate(present.cert)];
  const [publicKey, issuerKey] = [publicKeyOf(subject), publicKeyOf(issuer)];
  const { ca, signsCertificates, ownKey, keyOfIssuer } = extensions;
  const content = {
    serialNumber: serialNumber(host),
    issuer: subjectOf(issuer),
    subject: subjectOf(subject),
    from: issuer.validFromDate,
    until: issuer.validToDate,
    publicKey,
    extensions: [ca, signsCertificates, ownKey(publicKey), keyOfIssuer(issuerKey)],
  };
  return signedCertificate(content, createPrivateKey(present.key));
}

/** The CAs whose client certificates are still accepted, newest first. */
export const acceptedCas = ({ cert, former = [] }: CaRecord): string => [cert, ...former.map((each) => each.cert)].join('\n');

/** The CAs of certificates that nodes may serve, newest first. Clients should trust exactly these. */
export const shownCas = ({ cert, former = [] }: CaRecord): string =>
  [cert, ...former.filter(({ retired }) => !retired).map((each) => each.cert)].join('\n');

/** Changes whenever nodes need new certificates. */
export const caMark = (ca: CaRecord): string =>
  createHash('sha256')
    .update(`${acceptedCas(ca)} ${shownCas(ca)}`)
    .digest('hex');

/** Appends the cross-certificates for clients that trust only a former CA. */
const withBridges = (certificate: string, { former = [] }: CaRecord): string =>
  [certificate, ...former.map(({ bridge }) => bridge)].join('\n');

/** When the CA certificate expires (wall time). */
export function caEndMs({ cert }: CaRecord): number {
  return new X509Certificate(cert).validToDate.getTime();
}

function caCertificate(name: Buffer, publicKey: Buffer, privateKey: KeyObject, host: PkiHost): string {
  const content = {
    serialNumber: serialNumber(host),
    issuer: name,
    subject: name,
    // Valid from the epoch: if this clock is ahead, the cluster would otherwise be unreachable until that time.
    from: new Date(0),
    until: new Date(host.clock.wallMs() + caDays * dayMs),
    publicKey,
    extensions: [extensions.ca, extensions.signsCertificates, extensions.ownKey(publicKey)],
  };
  return signedCertificate(content, privateKey);
}

export interface CertificateRequest {
  commonName: string;
  organizations: string[];
  usage: 'server' | 'client';
  /** DNS names and IP addresses of a server. */
  names?: string[];
  days: number;
}

/** Generates a key and a certificate for it. */
export async function issueCertificate(ca: CaRecord, request: CertificateRequest, host: PkiHost): Promise<IssuedCertificate> {
  const { commonName, organizations, usage, names = [], days } = request;
  const { publicKey, privateKey } = host.keys.ecdsa();
  const cert = issued(ca, host, {
    from: new Date(host.clock.wallMs() - backdateMs),
    until: new Date(host.clock.wallMs() + days * dayMs),
    subject: subjectName([...organizations.map((name) => ['O', name] as const), ['CN', commonName]]),
    publicKey,
    extensions: [extensions.signs, extensions.usage(usage), ...(names.length > 0 ? [extensions.names(names)] : [])],
  });
  return { cert, key: keyToPem(privateKey) };
}

/** The contents of a requested certificate, all in DER. */
export interface RequestedCertificate {
  subject: Uint8Array;
  publicKey: Uint8Array;
  extensions: readonly Uint8Array[];
  seconds: number;
}

/** Signs a certificate for a requester's key, valid no longer than the CA itself. Returns PEM. */
export function signCertificate(ca: CaRecord, { seconds, ...request }: RequestedCertificate, host: PkiHost): string {
  const endMs = Math.min(host.clock.wallMs() + seconds * 1000, caEndMs(ca));
  return issued(ca, host, { ...request, from: new Date(host.clock.wallMs() - signedBackdateMs), until: new Date(endMs) });
}

function issued(
  ca: CaRecord,
  host: PkiHost,
  content: Omit<RequestedCertificate, 'seconds'> & Record<'from' | 'until', Date>,
): string {
  const issuer = new X509Certificate(ca.cert);
  const certificate = signedCertificate(
    {
      ...content,
      serialNumber: serialNumber(host),
      issuer: subjectOf(issuer),
      extensions: [extensions.notCa, extensions.keyOfIssuer(publicKeyOf(issuer)), ...content.extensions],
    },
    createPrivateKey(ca.key),
  );
  return withBridges(certificate, ca);
}

/** 16 random bytes as a positive number. */
function serialNumber({ random }: PkiHost): Buffer {
  const bytes = randomBytes(random, 16);
  bytes[0] = ((bytes[0] ?? 0) & 0x7f) | 0x01;
  return bytes;
}

const publicKeyOf = ({ publicKey }: X509Certificate) => publicKey.export({ type: 'spki', format: 'der' });

export const keyToPem = (key: KeyObject): string => key.export({ type: 'pkcs8', format: 'pem' }).toString().trimEnd();

/** A kubeconfig with one cluster, user and context, and embedded credentials. `user` is the user entry's name. */
export function kubeconfig(options: {
  server: string;
  ca: string;
  client: IssuedCertificate;
  cluster: string;
  user: string;
  namespace?: string | undefined;
}): string {
  const { server, ca, client, cluster, user, namespace } = options;
  const base64 = (text: string) => Buffer.from(text).toString('base64');
  // YAML would parse some names as another type, such as a number.
  const name = (text: string) => (/^[a-z][\w.@+-]*$/i.test(text) ? text : JSON.stringify(text));
  const url = /^https:\/\/\S+\w$/.test(server) ? server : JSON.stringify(server);
  const where = namespace === undefined ? '' : `\n    namespace: ${name(namespace)}`;
  const owner = name(`${cluster}-${user}`);
  return `apiVersion: v1
kind: Config
current-context: ${cluster}
clusters:
- name: ${cluster}
  cluster:
    server: ${url}
    certificate-authority-data: ${base64(ca)}
contexts:
- name: ${cluster}
  context:
    cluster: ${cluster}
    user: ${owner}${where}
users:
- name: ${owner}
  user:
    client-certificate-data: ${base64(client.cert)}
    client-key-data: ${base64(clientKeyPem(client.key))}
`;
}

/** Java's fabric8 client recognizes an EC key only in the form that client-go writes: SEC 1, not PKCS #8. */
function clientKeyPem(pem: string): string {
  const key = createPrivateKey(pem);
  return key.asymmetricKeyType === 'ec' ? key.export({ type: 'sec1', format: 'pem' }).toString() : pem;
}

/** The user and lifetime of a kubeconfig. */
export interface KubeconfigRequest {
  name: string;
  groups: string[];
  days: number;
  /** URL of the API. */
  server: string;
  namespace?: string | undefined;
}

/** The user of admin kubeconfigs. The group has full access. */
export const administrator = { name: 'kubernetes-admin', groups: ['system:masters'], days: adminDays };

/** Issues a certificate and a kubeconfig with it. */
export async function newKubeconfig(
  ca: CaRecord,
  { name, groups, days, server, namespace }: KubeconfigRequest,
  host: PkiHost,
): Promise<{ cert: string; kubeconfig: string }> {
  const request = { commonName: name, organizations: groups, usage: 'client' as const, days };
  const client = await issueCertificate(ca, request, host);
  const user = name === administrator.name ? 'admin' : name;
  return {
    cert: client.cert,
    kubeconfig: kubeconfig({ server, ca: shownCas(ca), client, cluster: 'kontiki', user, namespace }),
  };
}

/** Issues an admin kubeconfig, valid for a year. Only for nodes without the certificate registry. */
export async function adminKubeconfig(ca: CaRecord, server: string, host: PkiHost): Promise<string> {
  return (await newKubeconfig(ca, { ...administrator, server }, host)).kubeconfig;
}

/** When the certificate in an admin kubeconfig expires (wall time); 0 when it is unreadable or not of this CA. */
export function adminEndMs(text: string, issuerCa: CaRecord): number {
  const [, data] = /client-certificate-data: (\S+)/.exec(text) ?? [];
  const ca = `certificate-authority-data: ${Buffer.from(shownCas(issuerCa)).toString('base64')}\n`;
  if (data === undefined || !text.includes(ca)) return 0;
  try {
    return new X509Certificate(Buffer.from(data, 'base64')).validToDate.getTime();
  } catch {
    // The file was edited by hand.
    return 0;
  }
}
