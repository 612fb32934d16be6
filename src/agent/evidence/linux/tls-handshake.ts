/** Finds out whether a pod's port expects TLS. It sends no request, which could have effects. */
import { connect } from 'node:tls';
import { abortable } from '../../../lib/async/deferred.ts';
import { errorCode } from '../../../lib/errors.ts';

/** A plain server may wait for the end of a line instead of responding. */
const timeoutMs = 1_500;

/** Undefined if the port accepts no connection. */
export async function speaksTls(host: string | undefined, port: number, signal: AbortSignal): Promise<boolean | undefined> {
  if (!host || !Number.isInteger(port) || port < 1 || port > 65_535) return undefined;

  const { promise, resolve } = Promise.withResolvers<boolean | undefined>();
  const socket = connect({ host, port, rejectUnauthorized: false });
  let isConnected = false;
  const fail = () => resolve(isConnected ? false : undefined);
  const timer = setTimeout(fail, timeoutMs);

  socket.on('connect', () => {
    isConnected = true;
  });
  socket.on('secureConnect', () => resolve(true));
  // Only a TLS server sends an alert, as when it misses a host name or a client certificate.
  socket.on('error', (error) => (errorCode(error)?.includes('_ALERT_') ? resolve(true) : fail()));

  return abortable(promise, signal).finally(() => {
    clearTimeout(timer);
    socket.destroy();
  });
}
