/** What haproxy's configuration depends on besides the routing, and its files with certificates. Pure. */
import { createHash } from 'node:crypto';
import type { RoutedCertificate } from '../../routing/model.ts';
import { inChunks } from './haproxy-text.ts';

export interface HaproxySettings {
  /** The folder of all files that the configuration refers to. */
  folder: string;
  /** The Unix socket on which haproxy accepts commands. */
  socket: string;
  /** The Unix socket on which it tells Prometheus' metrics. */
  metricsSocket: string;
  /** The user and group that haproxy runs as. Left out: those with its name. */
  uid?: number;
  /** Whether this machine has IPv6. */
  ipv6?: boolean;
  /** The start of the paths, in haproxy's root folder, of Unix sockets between its own sections. */
  inner: string;
  /** The addresses of the machine's DNS servers. */
  nameservers?: readonly string[];
  /** The folder with passwords.lua, sign-in.lua and the other scripts. */
  scripts: string;
  /** The CAs (PEM) that the host trusts. Called only if a backend needs them. */
  systemAuthorities: () => string;
  /** Addresses and ranges of balancers that say by the PROXY protocol for whom they connect. */
  balancers: readonly string[];
  /** Writes a line for each request to standard output. */
  accessLog: boolean;
}

export const defaultCertificateFile = 'default.pem';
/** The CAs that the host trusts. haproxy's own `@system-ca` is the directory of the distribution that built it, which others lack. */
export const systemAuthoritiesFile = 'system-authorities.pem';
export const certificateFile = (name: string) => `${name}.pem`;
export const listFile = (port: number) => `certificates-${port}.txt`;
export const isCertificateList = (file: string) => /^certificates-\d+\.txt$/.test(file);

/** Haproxy takes 64 KiB in a line, and hosts have up to 253 characters. */
const hostsPerLine = 200;

/** The certificates of one port. Those for all hosts are found by the names in them. */
export const listText = (certificates: readonly RoutedCertificate[], at: number, folder: string) =>
  certificates
    .filter(({ port = 443 }) => port === at)
    .flatMap(({ name, hosts, clients }) => {
      const check = clients ? `[${checkText(clients, folder)}] ` : '';
      const parts = hosts.includes('*') ? [[]] : inChunks(hosts, hostsPerLine);
      return parts.map((part) => `${folder}/${certificateFile(name)} ${check}${part.join(' ')}`.trimEnd());
    })
    .map((line) => `${line}\n`)
    .join('');

/** The file with authorities that sign the certificates of pods or clients. */
export const authoritiesFile = (authorities: string) =>
  `authorities-${createHash('sha256').update(authorities).digest('hex').slice(0, 12)}.pem`;

/** Demands certificates of clients. */
export const checkText = (clients: string, folder: string) => `ca-file ${folder}/${authoritiesFile(clients)} verify required`;

/** What accepts connections by TLS at a port. The first certificate is shown for hosts that have no other. */
export function tlsOptions(certificates: readonly RoutedCertificate[], at: number, folder: string): string {
  const forAll = certificates.find(({ port = 443, hosts }) => port === at && hosts.includes('*'));
  const first = forAll ? certificateFile(forAll.name) : defaultCertificateFile;
  return `ssl crt ${folder}/${first} crt-list ${folder}/${listFile(at)}`;
}

/** The lines that open a port on all addresses. The number of a line for IPv6 differs by `ipv6Id`. */
export function bindLines(port: number, options: string, ipv6: boolean | undefined): string {
  const end = options && ` ${options}`;
  const sixth = ipv6 ? `  bind [::]:${port} v6only id ${port + ipv6Id}${end}\n` : '';
  return `  bind *:${port} id ${port}${end}\n${sixth}`;
}

export const ipv6Id = 100_000;

export const nameRule = 'http-request set-var(txn.name) req.hdr(host),host_only,lower';
