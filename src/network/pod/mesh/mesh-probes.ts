/**
 * Probes of the paths between nodes: a TCP connection to the peer's discard port. The peer's kernel responds even while its agent is down, by
 * refusing the connection. A running agent sends its report of links.
 */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { connect, createServer, type Server } from 'node:net';
import { isObject, tryParse } from '../../../lib/collections/json.ts';
import { errorCode } from '../../../lib/errors.ts';
import { formatAddress } from '../../../lib/net/addresses.ts';
import type { Clock } from '../../../lib/time/clock.ts';
import type { LinkReport, ProbeResponse } from './mesh-links.ts';

/** Reserved addresses (RFC 1112), used only inside WireGuard. A link needs addresses that stay on it while its pod range takes a relay. */
export const probeCidr = '246.0.0.0/7';
const port = 9;
/** Long enough for one retransmission. */
export const probeTimeoutMs = 2_000;
/** Enough for the links of 2,000 nodes. A longer report is ignored. */
const reportBytesMax = 128 * 1024;

export const probeAddressOf = (publicKey: string): string =>
  formatAddress(246 * 2 ** 24 + (createHash('sha256').update(publicKey).digest().readUInt32BE() % 2 ** 25));

/** Undefined: no response in time. Never rejects. */
export function probe(from: string, to: string, clock: Clock, signal: AbortSignal): Promise<ProbeResponse | undefined> {
  return new Promise((resolve) => {
    const startMs = clock.monotonicMs();
    const socket = connect({ localAddress: from, host: to, port, signal });
    const timer = clock.setTimer(probeTimeoutMs, () => socket.destroy());
    let rttMs: number | undefined;
    let text = '';
    const responded = () => {
      rttMs ??= clock.monotonicMs() - startMs;
    };
    socket.on('connect', responded);
    socket.on('error', (error) => errorCode(error) === 'ECONNREFUSED' && responded());
    socket.setEncoding('latin1').on('data', (chunk: string) => {
      text += chunk;
      if (text.length > reportBytesMax) socket.destroy();
    });
    socket.on('close', () => {
      timer.cancel();
      resolve(rttMs === undefined ? undefined : { rttMs, report: parseReport(text) });
    });
  });
}

function parseReport(text: string): LinkReport | undefined {
  // The text is not JSON if no agent has responded, or if the timeout has cut the report.
  const report = tryParse(text);
  const isValid = isObject(report) && Object.values(report).every((ms) => ms === null || Number.isFinite(ms));
  return isValid ? (report as LinkReport) : undefined;
}

/** `reportFor` gets the address of each caller, and returns undefined for one that is no peer. */
export async function serveReports(address: string, reportFor: (caller: string) => LinkReport | undefined): Promise<Server> {
  const server = createServer((socket) => {
    // A caller that has given up resets the connection.
    socket.on('error', () => undefined);
    const report = reportFor(socket.remoteAddress ?? '');
    if (report) socket.end(JSON.stringify(report), () => socket.destroy());
    else socket.destroy();
  });
  await once(server.listen(port, address), 'listening');
  // A failed accept, for lack of file descriptors, costs one report.
  return server.on('error', () => undefined).unref();
}
