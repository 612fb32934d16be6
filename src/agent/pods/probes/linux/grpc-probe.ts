/** A gRPC probe: calls Check of the health service (grpc.health.v1) over unencrypted HTTP/2. */

import type { ClientHttp2Session, IncomingHttpHeaders } from 'node:http2';
import { abortable } from '../../../../lib/async/deferred.ts';
import { errorMessage } from '../../../../lib/errors.ts';
import { hostPort } from '../../../../lib/net/addresses.ts';
import { unescaped } from '../../../../lib/text/escapes.ts';
import { kubernetesMinor } from '../../../../lib/version.ts';
import { StatusError } from '../../../../machinery/values/status.ts';
import { framed } from '../../../../protocols/grpc/frames.ts';
import { http2 } from '../../../../protocols/grpc/http2.ts';
import { decode, encode, int, string } from '../../../../protocols/grpc/wire.ts';
import type { ProbeResult } from '../../../pod-facts/probe-counts.ts';
import type { GrpcTarget } from '../network-checks.ts';

/** HealthCheckResponse.ServingStatus. */
const servingStatuses = ['UNKNOWN', 'SERVING', 'NOT_SERVING', 'SERVICE_UNKNOWN'];
const serving = 1;
/** The response is one small number; a longer one is not from a health service. */
const responseBytesMax = 4 * 1024;
const prefixBytes = 5;
/** gRPC status codes. */
const codes = { ok: '0', deadlineExceeded: '4', unimplemented: '12' } as const;

/** Succeeds if the service reports SERVING. Rejects only with the signal's reason. */
export function grpcProbe(target: GrpcTarget, timeoutMs: number, signal: AbortSignal): Promise<ProbeResult> {
  const { host, port, service } = target;
  if (signal.aborted) return Promise.reject(signal.reason);
  if (!host || !(port > 0 && port < 65_536)) return Promise.resolve({ ok: false, message: 'no address' });
  const address = hostPort(host, port);
  const within = `${timeoutMs / 1000}s`;
  const { promise, resolve } = Promise.withResolvers<ProbeResult>();
  const session = http2().connect(`http://${address}`);
  let connected = false;
  const failed = (message: string) => resolve({ ok: false, message });
  const timer = setTimeout(() => {
    if (connected) failed(`timeout: health rpc did not complete within ${within}`);
    else failed(`timeout: failed to connect service "${address}" within ${within}: context deadline exceeded`);
  }, timeoutMs);
  session.on('connect', () => {
    connected = true;
    call(session, address, service, within, resolve);
  });
  session.on('error', (error) => {
    if (connected) failed(`error: health rpc probe failed: ${errorMessage(error)}`);
    else failed(`error: failed to connect to service at "${address}": ${errorMessage(error)}`);
  });
  return abortable(promise, signal).finally(() => {
    clearTimeout(timer);
    session.destroy();
  });
}

function call(
  session: ClientHttp2Session,
  address: string,
  service: string,
  within: string,
  end: (result: ProbeResult) => void,
): void {
  const stream = session.request({
    ':method': 'POST',
    ':path': '/grpc.health.v1.Health/Check',
    ':authority': address,
    'content-type': 'application/grpc',
    'user-agent': `kube-probe/1.${kubernetesMinor}`,
    te: 'trailers',
  });
  let headers: IncomingHttpHeaders = {};
  const chunks: Buffer[] = [];
  let bytes = 0;
  stream.on('response', (received) => {
    headers = { ...received };
  });
  stream.on('trailers', (received) => {
    headers = { ...headers, ...received };
  });
  stream.on('data', (chunk: Buffer) => {
    bytes += chunk.length;
    if (bytes <= responseBytesMax) chunks.push(chunk);
    else stream.close(http2().constants.NGHTTP2_CANCEL);
  });
  stream.on('error', (error) => end({ ok: false, message: `error: health rpc probe failed: ${errorMessage(error)}` }));
  stream.on('close', () => end(judge(headers, Buffer.concat(chunks), within)));
  stream.end(encodeRequest(service));
}

function judge(headers: IncomingHttpHeaders, body: Buffer, within: string): ProbeResult {
  const code = headers['grpc-status'];
  const message = unescaped(String(headers['grpc-message'] ?? ''));
  if (code === codes.unimplemented) {
    const protocol = 'this server does not implement the grpc health protocol (grpc.health.v1.Health)';
    return { ok: false, message: `error: ${protocol}: ${message}` };
  }
  if (code === codes.deadlineExceeded) return { ok: false, message: `timeout: health rpc did not complete within ${within}` };
  if (code !== codes.ok) {
    const why =
      code === undefined ? `no gRPC response (HTTP status ${headers[':status'] ?? 'none'})` : `code ${code}: ${message}`;
    return { ok: false, message: `error: health rpc probe failed: ${why}` };
  }
  const status = decodeResponse(body);
  if (status === undefined) return { ok: false, message: 'error: health rpc probe failed: malformed response' };
  if (status === serving) return { ok: true, message: '' };
  return { ok: false, message: `service unhealthy (responded with "${servingStatuses[status] ?? status}")` };
}

/** HealthCheckRequest { string service = 1; } after gRPC's prefix: uncompressed, and the length. */
export function encodeRequest(service: string): Buffer {
  return framed(encode({ service: string(1) }, { service }));
}

/** HealthCheckResponse { ServingStatus status = 1; }; undefined when the body is something else. Unknown fields are skipped. */
export function decodeResponse(body: Buffer): number | undefined {
  if (body.length < prefixBytes || body[0] !== 0) return undefined;
  const message = body.subarray(prefixBytes, prefixBytes + body.readUInt32BE(1));
  if (message.length !== body.readUInt32BE(1)) return undefined;
  try {
    return decode({ status: int(1) }, message).status ?? 0;
  } catch (error) {
    if (error instanceof StatusError) return undefined;
    throw error;
  }
}
