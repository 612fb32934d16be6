/** Relays controller calls to this node's CSI drivers, and lists the volumes in use here. */
import type { IncomingMessage } from 'node:http';
import { failure } from '../../machinery/values/status.ts';
import { isRelayed, type RelayedResponse } from '../../protocols/csi/relayed-calls.ts';
import { isGrpcError } from '../../protocols/grpc/grpc-error.ts';
import { type Drivers, type DriverVolumes, isStorageError } from '../../storage/index.ts';
import { bodyOf } from './body.ts';

export interface DriverCallsOptions {
  drivers: Pick<Drivers, 'callRaw'>;
  driverVolumes: Pick<DriverVolumes, 'inUse'>;
}

const requestBytesMax = 4 * 1024 * 1024;
const timeoutMsDefault = 60_000;

/** `names`: driver, service and method; none to list the volumes in use. StatusError 404 for what is not relayed. */
export async function serveDriverCall(
  { drivers, driverVolumes }: DriverCallsOptions,
  request: IncomingMessage,
  names: readonly string[],
  query: URLSearchParams,
  signal: AbortSignal,
): Promise<RelayedResponse | { volumes: unknown }> {
  const [driver = '', ...method] = names;
  const name = method.join('/');
  if (request.method === 'GET' && names.length === 0) return { volumes: await driverVolumes.inUse() };
  if (request.method !== 'POST' || !isRelayed(name))
    throw failure(404, 'NotFound', `the agent does not proxy the CSI call ${name}`);
  const body = await bodyOf(request, requestBytesMax);
  const timeoutMs = Number(query.get('timeoutMs')) || timeoutMsDefault;
  try {
    const response = await drivers.callRaw(driver, name, body, { timeoutMs, signal });
    return { answer: response.toString('base64') };
  } catch (error) {
    if (isGrpcError(error)) return { error: { code: error.code, description: String(error.fields.description) } };
    if (isStorageError(error, 'Volume')) return { error: { code: 'Unavailable', description: error.message } };
    throw error;
  }
}
