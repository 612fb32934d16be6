import type { X509Certificate } from 'node:crypto';
import { connect } from 'node:tls';

const timeoutMs = 2_000;

/** The certificate of a TLS server, whatever its names are. `foreign`: `ca` has not signed it. Undefined: there was no handshake. */
export type CertificateProbe = (ip: string, port: number, ca: string) => Promise<X509Certificate | 'foreign' | undefined>;

export const probeCertificate: CertificateProbe = (host, port, ca) =>
  new Promise((resolve) => {
    // Nothing is sent after the handshake.
    const socket = connect({ host, port, ca, rejectUnauthorized: false, checkServerIdentity: () => undefined });
    const end = (response: Awaited<ReturnType<CertificateProbe>>) => {
      clearTimeout(timer);
      socket.destroy();
      resolve(response);
    };
    const timer = setTimeout(end, timeoutMs, undefined);
    socket.once('secureConnect', () => end(socket.authorized ? socket.getPeerX509Certificate() : 'foreign'));
    socket.on('error', () => end(undefined));
  });
