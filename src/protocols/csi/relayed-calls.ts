/**
 * Relays CSI calls from controllers through the agent on the driver's node, as a POST of the encoded request to
 * `/csi/DRIVER/SERVICE/METHOD`.
 */

import { GrpcError, type GrpcErrorCode } from '../grpc/grpc-error.ts';
import { decode, encode } from '../grpc/wire.ts';
import { type CallName, calls, type RequestOf, type ResponseOf } from './calls.ts';

export interface RelayedCall {
  node: string;
  driver: string;
  name: CallName;
  request: Uint8Array;
  timeoutMs: number;
}

export type RelayedResponse =
  /** The response is base64. */
  { answer: string } | { error: { code: GrpcErrorCode; description: string } };

/** Rejects with a StatusError when the agent is unreachable. */
export type Relay = (call: RelayedCall) => Promise<RelayedResponse>;

const nodeCalls = ['csi.v1.Node/NodeExpandVolume', 'csi.v1.Node/NodeGetCapabilities'];

/** The calls that agents relay. All others are reserved for the node's agent. */
export function isRelayed(name: string): name is CallName {
  const isControllers = name.startsWith('csi.v1.Controller/') || name.startsWith('csi.v1.Identity/');
  return Object.hasOwn(calls, name) && (isControllers || nodeCalls.includes(name));
}

/** Rejects with GrpcError; 'Unavailable' also when the agent cannot be reached. */
export async function callThrough<Name extends CallName>(
  relay: Relay,
  { name, request, ...target }: Omit<RelayedCall, 'request' | 'name'> & { name: Name; request: RequestOf<Name> },
): Promise<ResponseOf<Name>> {
  const [requested, responded] = calls[name];
  const relayed = await relay({ ...target, name, request: encode(requested, request as object) }).catch((error: Error) => {
    throw new GrpcError('Unavailable', error.message);
  });
  if ('error' in relayed) throw new GrpcError(relayed.error.code, relayed.error.description);
  return decode(responded, Buffer.from(relayed.answer, 'base64')) as ResponseOf<Name>;
}
