/** The client's side of exec and attach over a WebSocket. */
import type WebSocket from 'ws';
import type { Status } from '../values/status.ts';
import type { Api } from './api.ts';

/** The first byte of each message of the protocol v5.channel.k8s.io. */
export const channels = { stdin: 0, stdout: 1, stderr: 2, status: 3, resize: 4, close: 255 };
const handshakeMsMax = 60_000;

export async function openSocket(server: Api['server'], path: string, protocols: string[]): Promise<WebSocket> {
  const { url, credentials, ...tls } = server;
  const options = { ...tls, ...(await credentials?.()), handshakeTimeout: handshakeMsMax, perMessageDeflate: false };
  const { default: Client } = await import('ws');
  return new Client(`${url.replace(/\/$/, '')}${path}`, protocols, options);
}

export function exitCodeOf(status: Status | undefined): number {
  if (!status) throw new Error('the connection to the container was lost');
  if (status.status === 'Success') return 0;

  const cause = status.details?.causes?.find(({ reason }) => reason === 'ExitCode');
  if (!cause) throw new Error(status.message);
  return Number(cause.message);
}
