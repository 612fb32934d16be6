/** haproxy's settings besides routing, and its certificate files. Pure. */

import { createHash } from 'node:crypto';
import { familyOf, hostPort } from '../../lib/net/addresses.ts';
import { namesIn } from '../../routing/certificate.ts';
import { anyHost, type Id, type Pem } from '../../routing/checked.ts';
import { namespaceOf } from '../../routing/hosts/own-certificates.ts';
import { isAmong, wildcardFor } from '../../routing/ingress/clients.ts';
import type { RoutedCertificate } from '../../routing/model.ts';
import { inChunks } from './haproxy-text.ts';

export interface HaproxySettings {
  /** The directory of all files that the configuration refers to. */
  dir: string;
  /** The Unix socket on which haproxy accepts commands. */
  socket: string;
  /** The Unix socket for Prometheus metrics. */
  metricsSocket: string;
  /** The user and group that haproxy runs as. Default: those named haproxy. */
  uid?: number;
  ipv6?: boolean;
  /** Path prefix, inside haproxy's chroot, of the Unix sockets between its own sections. */
  inner: string;
  /** Where the frontends of each scope listen. */
  addresses?: readonly { scope: string; listenIp: string }[];
  /** The host's DNS servers. */
  nameservers?: readonly string[];
  /** The addresses that no ExternalName backend may have. */
  clusterRanges?: readonly string[];
  /** The directory of the Lua scripts. */
  scripts: string;
  /** The CAs (PEM) that the host trusts. Called only if a backend needs them. */
  systemCaFile: () => string;
  /** IPs and CIDRs of load balancers that send the PROXY protocol. */
  balancers: readonly string[];
  /** IPs and CIDRs of proxies whose X-Forwarded-For and X-Forwarded-Proto count. */
  trustedProxies?: readonly string[];
  /** Writes a line for each request to standard output. */
  accessLog: boolean;
}

export const defaultCertificateFile = 'default.pem';
/** The CAs that the host trusts. haproxy's own `@system-ca` is the directory of the distribution that built it, which others lack. */
export const systemCaFile = 'system-authorities.pem';
/** A file for what users have named or written. Its name has nothing of their text. */
export const fileFor = (kind: string, content: string, extension: string): string =>
  `${kind}-${createHash('sha256').update(content).digest('hex').slice(0, 32)}.${extension}`;
export const certificateFile = (name: Id): string => fileFor('certificate', name, 'pem');
/** The name of a scope's own section, file or socket. */
export const scoped = (name: string, scope: string | undefined) => (scope ? `${name}-${scope}` : name);
export const listFile = (port: number, scope?: string) => `${scoped(`certificates-${port}`, scope)}.txt`;
export const isCertificateList = (file: string) => /^certificates-[\w-]+\.txt$/.test(file);

/** Haproxy allows 64 KiB per line, and host names have up to 253 characters. */
const hostsPerLine = 200;
/** It also allows 2,048 words, so each counts as 32 bytes at least. Further hosts get the wildcard. */
const exclusionBytesMax = 60 * 1024;

/**
 * The certificate list of one port. Its first line is the default, which `!*` keeps from serving its own names. A certificate for all
 * hosts gets those of its names that have no other: any namespace can make one with another's names.
 */
export function listText(ofPort: readonly RoutedCertificate[], dir: string): string {
  const isForAll = ({ hosts }: RoutedCertificate) => hosts.includes(anyHost);
  const taken = new Set(ofPort.flatMap((one) => (isForAll(one) ? [] : one.hosts)));
  const exclusionsOf = exclusionsIn(ofPort);

  const lines = ofPort.flatMap((one) => {
    const check = one.clients ? `[${checkText(one.clients, dir)}] ` : '';
    const hosts = isForAll(one) ? namesIn(one.pem).filter((name) => !isAmong(name, taken)) : one.hosts;
    const { shadowing = [], others = [] } = Object.groupBy(hosts, (host) =>
      exclusionsOf(one, host).length > 0 ? 'shadowing' : 'others',
    );
    const parts = [...inChunks(others, hostsPerLine), ...shadowing.map((host) => [host, ...exclusionsOf(one, host)])];
    return parts.map((part) => `${dir}/${certificateFile(one.name)} ${check}${part.join(' ')}\n`);
  });

  const forAll = ofPort.find(isForAll);
  return `${dir}/${forAll ? certificateFile(forAll.name) : defaultCertificateFile} !*\n${lines.join('')}`;
}

/** The identifier of an elliptic curve key, which is at the start of PKCS #8. */
const ecKeyOid = Buffer.from('2a8648ce3d0201', 'hex');
const isEcdsa = ({ pem }: RoutedCertificate) => Buffer.from(pem.split('\n', 2)[1] ?? '', 'base64').includes(ecKeyOid);

/** haproxy prefers an ECDSA wildcard to a host's own RSA certificate. So the wildcard's line excludes such hosts of other namespaces. */
function exclusionsIn(certificates: readonly RoutedCertificate[]) {
  const others = certificates.flatMap((one) =>
    isEcdsa(one) ? [] : one.hosts.map((host) => ({ host, namespace: namespaceOf(one) })),
  );
  const byWildcard = Map.groupBy(others, ({ host }) => (host.startsWith('*') ? '' : wildcardFor(host)));

  return (certificate: RoutedCertificate, name: string): string[] => {
    if (!name.startsWith('*.') || !isEcdsa(certificate)) return [];
    const foreign = (byWildcard.get(name) ?? []).filter(({ namespace }) => namespace !== namespaceOf(certificate));
    let leftBytes = exclusionBytesMax;
    return foreign.flatMap(({ host }) => {
      leftBytes -= Math.max(host.length + 2, 32);
      return leftBytes >= 0 ? `!${host}` : [];
    });
  };
}

/** The file with CAs that sign pod or client certificates. */
export const caFileOf = (caCertificates: Pem): string => fileFor('authorities', caCertificates, 'pem');

/** Requires client certificates. */
export const checkText = (clients: Pem, dir: string) => `ca-file ${dir}/${caFileOf(clients)} verify required`;

export const tlsOptions = (at: number, dir: string, scope?: string): string => `ssl crt-list ${dir}/${listFile(at, scope)}`;

/** The bind lines for a port, on all addresses or on those of a scope. The IPv6 listener's id is offset by `ipv6Id`. */
export function bindLines(port: number, options: string, { ipv6, addresses = [] }: HaproxySettings, scope?: string): string {
  const end = options && ` ${options}`;
  if (scope) {
    const ips = new Set(addresses.flatMap((one) => (one.scope === scope ? one.listenIp : [])));
    const idOf = (ip: string) => (familyOf(ip) === 'IPv6' ? port + ipv6Id : port);
    // `transparent` binds an address before it is routed here.
    return [...ips].map((ip) => `  bind ${hostPort(ip, port)} transparent id ${idOf(ip)}${end}\n`).join('');
  }

  const sixth = ipv6 ? `  bind [::]:${port} v6only id ${port + ipv6Id}${end}\n` : '';
  return `  bind *:${port} id ${port}${end}\n${sixth}`;
}

/**
 * A POST fails if the pod closes an idle connection just as it is reused, so haproxy must close first: before Gunicorn's 2 s. It
 * closes a share at each interval: a single connection after 3 intervals, the last of 300 after 11. One timer serves all servers,
 * so a server with a longer interval would delay the others. Only requests with the same txn.pool share connections.
 */
export const poolOptions = 'pool-purge-delay 100ms pool-conn-name var(txn.pool)';

/** Haproxy refuses longer ones: 24.8 days. */
export const timeoutMsMax = 2 ** 31 - 1;

export const ipv6Id = 100_000;

/** The request's host, without its port and a final dot. */
export const hostName = 'req.hdr(host),host_only,lower,rtrim(.)';
export const nameRule = `http-request set-var(txn.name) ${hostName}`;
